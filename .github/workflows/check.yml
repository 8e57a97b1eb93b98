# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
name: check

on:
  push:
  pull_request:
  workflow_dispatch:
  schedule:
    - cron: '17 2 * * 0'

permissions:
  contents: read

env:
  FULL: >-
    ${{ (github.event_name == 'schedule'
         || github.event_name == 'workflow_dispatch') && '--full' || '' }}

jobs:
  plan:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        shell: python
        run: |
          import configparser, json, os
          table = configparser.RawConfigParser()
          table.read('tests/stages.ini')
          tiers = ['quick', 'check', 'deep', os.environ['FULL'].lstrip('-')]
          stages = [name for name in table if table[name].get('tier') in tiers]
          with open(os.environ['GITHUB_OUTPUT'], 'a') as output:
              print('stages=' + json.dumps(stages), file=output)

  stage:
    needs: plan
    runs-on: ubuntu-latest
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.plan.outputs.stages) }}
    # The tests make namespaces, mounts and taps, and leave daemons to reap.
    container:
      image: debian:12
      options: --privileged --init
      # containerd cannot keep its layers on the container's overlay.
      volumes:
        - /var/tmp
    env:
      STAGE: ${{ matrix.stage }}
    steps:
      - run: |
          apt-get update
          apt-get install -y bzip2 ca-certificates git python3
          git config --global safe.directory '*'
          chmod 1777 /var/tmp
      - name: Let ordinary users use their user namespaces
        run: |
          knob=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e "$knob" ] || echo 0 >"$knob"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0                # The releases are built from history.
      - uses: mamba-org/setup-micromamba@v2
      - if: matrix.stage == 'fuzz'
        uses: actions/cache@v5
        with:
          path: ~/.cache/ovs-pvrdma/fuzz
          key: fuzz-${{ github.run_id }}
          restore-keys: fuzz-
      - run: ./quickstart check ${FULL:+"$FULL"} --stages "$STAGE"
        env:
          PVRDMA_CI: 'yes'
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: log-${{ matrix.stage }}
          path: |
            _build/log/*.log
            _build/clang/tests/fuzz/*.crash-*
            _build/clang/tests/fuzz/*.log

  # Virtual machines need x86_64, so "check" skips those stages here.
  arm:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Let ordinary users use their user namespaces
        run: |
          knob=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e "$knob" ] || echo 0 >"$knob"
      - uses: actions/checkout@v5
      - run: ./quickstart demo --hosts 2
      - run: ./quickstart check
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: log-arm
          path: _build/log/*.log

  artifacts:
    strategy:
      matrix:
        include:
          - {machine: x86_64, runner: ubuntu-latest}
          - {machine: aarch64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    container: debian:12
    steps:
      - uses: actions/checkout@v5
      - run: |
          ./quickstart build
          apt-get install -y patchelf
          make -C _build/gcc archive
          mkdir /out
          cp _build/gcc/*.tar.gz /out
      - if: matrix.machine == 'x86_64'
        run: |
          apt-get install -y python3-sphinx
          apt-get build-dep -y --no-install-recommends .
          make -C _build/gcc html-docs
          cp -r _build/gcc/Documentation/html /out
          dpkg-buildpackage -b -us -uc
          cp ../*.deb /out
      - uses: actions/upload-artifact@v6
        with:
          name: ovs-pvrdma-${{ matrix.machine }}
          path: /out

  release:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [stage, arm, artifacts]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v6
        with:
          pattern: ovs-pvrdma-*
          merge-multiple: true
      - run: |
          gh release view "$GITHUB_REF_NAME" \
              || gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See NEWS.'
          gh release upload --clobber "$GITHUB_REF_NAME" ./*.tar.gz
