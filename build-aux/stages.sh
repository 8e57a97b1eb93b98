# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# The stages of "./quickstart check", which sources this file.  Each appends
# its counts to _build/results.

# quickstart sets the variables that are not set here, and lists of packages
# are split into words.
# shellcheck disable=SC2154,SC2086

results=$top/_build/results
full=no
all=                            # The suites' option for their long tests.
[ "$scope" != full ] || full=yes all=--all

packages_quick="ibverbs-utils perftest rdmacm-utils libcunit1-dev"
packages_deep="libclang-rt-dev python3-sphinx git"

# With packages_vms, for the stages that boot machines.
packages_array="tshark python3-scapy"
packages_full="mmdebstrap rsync debhelper lintian libvirt-daemon
    libvirt-clients rpm e2fsprogs $packages_pods"

# The conformance modes of each run without --full.  There is too little time
# for each mode in each build; stage_modes checks that no case is left out.
modes_check="memcpy tcp hca vm direct"
modes_gcc="delays trickle roce vm-hca vm-direct vm-roce vm-reload"
modes_gcc="$modes_gcc vm-reload-tcp vm-reload-hca vm-reload-roce"
modes_gcc="$modes_gcc vm-reload-direct"
modes_asan="memcpy drops tcp vm-auto hca direct-mixed roce-lossy dummy"
modes_tsan="memcpy tcp hca"

# limit SECONDS FULL-SECONDS COMMAND...
limit() {
    local seconds=$1
    [ "$full" = no ] || seconds=$2
    shift 2
    timeout -k 10 "$seconds" "$@"
}

count() {
    python3 "$top/build-aux/count-tests" "$@"
}

# show_reports DIR: what the tests that failed in DIR said of it.
show_reports() {
    find "$1/tests" -name '*.trs' | sort | while read -r result; do
        grep -q '^:test-result: PASS' "$result" \
            || "$top/build-aux/show-reports" "${result%.trs}.log"
    done | sed 's/^/    | /'
}

# stage_unit VARIANT MODES [TEST]: the style, the unit tests and conformance;
# or only TEST.
stage_unit() {
    local dir=$top/_build/$1 status tests modes=$2
    [ "$full" = no ] || modes=
    if ! build "$1" tests; then
        count fail "$results" "$1" "the build failed"
        return
    fi
    tests=${3-$(make -s -C "$dir" print-tests 2>/dev/null)}
    find "$dir/tests" -name '*.trs' -delete
    run_logged "Unit and conformance tests ($1)" "unit-$1.log" \
        limit 900 3600 env PVRDMA_TEST_MODES="$modes" \
        ASAN_OPTIONS="detect_leaks=1:abort_on_error=0" \
        UBSAN_OPTIONS="print_stacktrace=1" TSAN_OPTIONS="halt_on_error=0" \
        make -C "$dir" -k check CHECK_SYSTEM=no ${3:+"TESTS=$3" CHECK_LOCAL=}
    status=$?
    [ "$status" = 0 ] || show_reports "$dir"
    count cunit "$results" "unit-$1" "$dir" $tests
    [ "$status" = 0 ] \
        || count fail "$results" "unit-$1" "make check ended with $status"
}

stage_modes() {
    if run_logged "Conformance cases that no mode runs" modes.log \
        env PVRDMA_TEST_MODES="$modes_check $modes_gcc $modes_asan" \
        "$top/_build/gcc/tests/conformance/test-conformance" --not-run; then
        count pass "$results" modes "each conformance case has a mode"
    else
        count fail "$results" modes "cases without a mode: $log_dir/modes.log"
    fi
}

# run_tsan_tests DIR TEST...: the programs that are meant for ThreadSanitizer.
# automake knows no rules for tests that are not in TESTS; this leaves behind
# what it would.
run_tsan_tests() {
    local dir=$1 test result status=0
    shift
    [ "$full" = yes ] || export PVRDMA_TEST_MODES=$modes_tsan
    cd "$dir" || return 1
    for test; do
        result=PASS
        limit 900 3600 "./$test" >"$test.log" 2>&1 || {
            echo "it ended with status $?" >>"$test.log"
            result=FAIL
            status=1
        }
        printf ':test-result: %s\n:global-test-result: %s\n' \
            "$result" "$result" >"$test.trs"
    done
    return "$status"
}

stage_tsan() {
    local dir=$top/_build/tsan tests
    if ! build tsan tests; then
        count fail "$results" tsan "the build failed"
        return
    fi
    tests=$(make -s -C "$dir" print-tsan-tests 2>/dev/null)
    find "$dir/tests" -name '*.trs' -delete
    TSAN_OPTIONS="halt_on_error=0:exitcode=66" \
        run_logged "Conformance tests (tsan)" unit-tsan.log \
        run_tsan_tests "$dir" $tests || show_reports "$dir"
    count cunit "$results" tsan "$dir" $tests
}

# The clang build is for its warnings, those on lock annotations among them.
stage_clang() {
    if ! build clang tests; then
        count fail "$results" clang "the build failed"
    elif run_logged "Seeded locking faults" locks.log \
        make -C "$top/_build/clang" check-locks; then
        count pass "$results" clang "seeded locking faults"
    else
        count fail "$results" clang "a seeded locking fault was not refused"
    fi
}

stage_lint() {
    run_logged "Linters" lint.log run_lint
    case $? in
    0) count pass "$results" lint "linters" ;;
    77) count skip "$results" lint "linters (not installed)" ;;
    *) count fail "$results" lint "findings in $log_dir/lint.log" ;;
    esac
}

stage_docs() {
    if ! command -v sphinx-build >/dev/null; then
        count skip "$results" docs "manual (Sphinx is not installed)"
    elif run_logged "Manual" docs.log make -C "$top/_build/gcc" html-docs; then
        count pass "$results" docs "the manual builds without a warning"
    else
        count fail "$results" docs "warnings in $log_dir/docs.log"
    fi
}

# Fuzzers, each for 5 seconds; two minutes with --full.
stage_fuzz() {
    local dir=$top/_build/fuzz fuzzers seconds=5
    [ "$full" = no ] || seconds=120
    if ! build fuzz; then
        count fail "$results" fuzz "the build failed"
        return
    fi
    fuzzers=$(make -s -C "$dir" print-fuzzers 2>/dev/null)
    find "$dir/tests" -name '*.trs' -delete 2>/dev/null
    run_logged "Fuzzing" fuzz.log make -j"$jobs" -C "$dir" check-fuzz \
        FUZZ_SECONDS="$seconds"
    if grep '^SKIP: ' "$log_dir/fuzz.log"; then
        count skip "$results" fuzz "fuzzers"
        return
    fi
    count fuzz "$results" fuzz "$dir" $fuzzers
}

# Small images leave out documentation, and with it rdma-core's test suite.
unpack_rdma_core_tests() {
    rm -rf "$top/_build/rdma-core-tests"
    [ -f /usr/share/doc/rdma-core/tests/run_tests.py ] || [ "$strict" = no ] \
        || run_logged "Unpacking the tests of rdma-core" rdma-core.log \
            "$top/build-aux/unpack-rdma-core-tests" "$cache" \
            "$top/_build/rdma-core-tests"
}

unpack_promtool() {
    [ "$strict" = no ] || command -v promtool >/dev/null \
        || run_logged "Unpacking promtool" promtool.log \
            "$top/build-aux/unpack-promtool" "$cache" "$top/_build/promtool"
}

unpack_ovn() {
    [ "$strict" = no ] \
        || run_logged "Unpacking OVN" ovn.log \
            "$top/build-aux/unpack-ovn" "$cache" "$top/_build/ovn"
}

# stage_system VARIANT [KEYWORD...]: the sandbox tests, or some of them.  Most
# often wait, so one more than there are processors runs at a time.  Those with
# the keyword "busy-poll" follow in a second pass, with two processors each.
stage_system() {
    local variant=$1 tests=$top/_build/$1/tests pass title log flags keyword
    shift
    for pass in '!busy-poll' busy-poll; do
        title="Sandbox tests" log=system-$variant.log flags=-j$((jobs + 1))
        if [ "$pass" = busy-poll ]; then
            title="Sandbox tests that poll" log=system-$variant-poll.log
            flags=-j$((jobs > 1 ? jobs / 2 : 1))
        fi
        for keyword in "${@:-}"; do
            flags="$flags -k $pass${keyword:+,$keyword}"
        done
        run_logged "$title ($variant)" "$log" \
            limit 1200 3600 make -C "$top/_build/$variant" check-system \
            TESTSUITEFLAGS="$flags"
        count autotest "$results" "system-$variant" "$log_dir/$log"
        if [ -e "$tests/testsuite.log" ] \
            && grep -qE 'ERROR: (Address|Leak)Sanitizer|: runtime error: ' \
                "$tests/testsuite.log"; then
            count fail "$results" "system-$variant" "sanitizer report"
        fi
    done
    "$top/build-aux/show-failed" "$tests"
}

# try_packages PACKAGE...: installs them as root.  Only root runs their tests.
try_packages() {
    local missing
    missing=$(missing_packages "$@" 2>/dev/null)
    if [ -n "$missing" ] && [ "$(id -u)" = 0 ] \
        && command -v apt-get >/dev/null; then
        run_logged "Installing what the long stages take" packages-booted.log \
            apt_install "" $missing
    fi
}

# run_suite COMMAND...: a reason to skip is no failure.
run_suite() {
    limit 2400 7200 "$@" || [ $? = 77 ]
}

# stage_suite TITLE NAME COMMAND...: a suite that prints what Autotest does, or
# "SKIP: SUITE: REASON".
stage_suite() {
    local title=$1 name=$2 reason
    shift 2
    run_logged "$title" "$name.log" run_suite "$@" \
        || count fail "$results" "$name" "see $log_dir/$name.log"
    reason=$(sed -n 's/^SKIP: \([a-z]*\): /\1 - /p' "$log_dir/$name.log")
    if [ -n "$reason" ]; then
        count skip "$results" "$name" "$reason"
    else
        count autotest "$results" "$name" "$log_dir/$name.log"
    fi
}

# stage_booted TITLE SUITE: tests on machines with a kernel of their own.
stage_booted() {
    stage_suite "$1" "$2" "$top/tests/$2/run" --build "$top/_build/gcc" $all
}

# beside NICENESS FUNCTION: runs stages in the background.  join_beside waits
# for them and shows their lines.
beside() {
    (renice -n "$1" "$BASHPID" >/dev/null; "$2") >"$log_dir/beside.log" 2>&1 &
    beside_pid=$!
    trap 'kill "$beside_pid" 2>/dev/null' EXIT
}

join_beside() {
    wait "$beside_pid"
    trap - EXIT
    cat "$log_dir/beside.log"
}

stages_of_check() {
    stage_unit gcc "$modes_check"
    stage_modes
    unpack_rdma_core_tests
    unpack_promtool
    unpack_ovn
    stage_system gcc '!lint'
    stage_booted "Tests of virtual machines" vms
    stage_booted "Tests with a storage array" array
    stage_booted "Tests with libvirt" attach
}

stages_without_deadlines() {
    stage_lint
    stage_docs
    stage_clang
    # The stages that need these report a failure.
    build asan tests
    build tsan tests
    build fuzz
    run_logged "Building the released versions" release-build.log run_suite \
        "$top/tests/release/run" --build "$top/_build/gcc" --build-only $all
    [ "$full" = no ] || stage_fuzz
}

stage_release() {
    stage_suite "Tests with the released versions" release \
        "$top/tests/release/run" --build "$top/_build/gcc" $all
}

# Nothing may run beside this stage.
stage_kvm() {
    stage_booted "Tests under KVM in an emulated host" kvm
}

stages_of_deep() {
    build gcc tests
    beside 15 stages_without_deadlines
    stage_booted "Tests on booted machines" guests
    stage_unit gcc "$modes_gcc" tests/conformance/test-conformance
    join_beside
    stage_fuzz
    stage_tsan
    stage_unit asan "$modes_asan"
    unpack_rdma_core_tests
    unpack_promtool
    stage_system asan garbage srq show travels memfds lint
    stage_kvm
    stage_release
}

# These keep one processor busy, which conformance often leaves idle.
stages_of_one_machine() {
    stage_suite "Registered memory on Linux 6.1" old-kernel \
        "$top/tests/guests/run" --build "$top/_build/gcc" --kernel 6.1 memory
    stage_suite "Guests that boot by OVMF" uefi \
        "$top/tests/vms/run" --build "$top/_build/gcc" --uefi \
        device data nvme move
}

stages_of_full() {
    build gcc tests
    beside 15 stages_without_deadlines
    stage_booted "Tests on booted machines" guests
    join_beside
    stages_of_check
    beside 0 stages_of_one_machine
    stage_unit asan ""
    stage_tsan
    join_beside
    PVRDMA_FULL=no stage_system asan
    stage_kvm
    stage_booted "Packages on booted hosts and guests" packages
    stage_suite "Pods in Kubernetes" pods \
        "$top/tests/pods/run" --build "$top/_build/gcc" --all
    stage_suite "Debian 13" distributions "$top/tests/distributions/run"
    stage_release
}

do_check() {
    local packages="$packages_check $packages_vms $packages_array"
    case $scope in
    quick) packages=$packages_quick ;;
    deep | full) packages="$packages $packages_lint $packages_deep" ;;
    esac
    export PVRDMA_FULL=$full
    build_all $packages_build $packages
    [ "$full" = no ] || try_packages $packages_full

    # .ci/run collects the results of several runs, and sums up itself.
    [ -n "${PVRDMA_NO_SUMMARY-}" ] || : >"$results" || exit 1
    case $scope in
    quick)
        stage_unit gcc memcpy
        stage_modes
        stage_system gcc core ;;
    deep) stages_of_deep ;;
    full) stages_of_full ;;
    *) stages_of_check ;;
    esac
    say "All of it took $SECONDS s."
    [ -n "${PVRDMA_NO_SUMMARY-}" ] \
        || count sum "$results" "$top/tests/allowed-skips" "$strict"
}
