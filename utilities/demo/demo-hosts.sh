#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# What ./quickstart demo --hosts N runs inside pvrdma-sandbox --hosts N --bare:
# one definition of the switch, two unmodified programs of the package perftest
# on one host, then across two, and the switch's reasons for the path of both.
set -u

work=$(mktemp -d) || exit 1
server=

# shellcheck disable=SC2317
cleanup() {
    [ -z "$server" ] || kill "$server" 2>/dev/null
    rm -rf "$work"
}
trap cleanup EXIT

say() {
    printf '\n=== %s\n' "$*"
}

# listening HOST PORT: bounded wait for a server on HOST.
listening() {
    local i
    for i in $(seq 200); do
        on "$1" ss -Hltn "sport = :$2" | grep -q . && return 0
        sleep 0.1
    done
    echo "the server on $1 did not start after $i looks" >&2
    return 1
}

# pair SERVER-HOST SERVER-PORT PROGRAM [OPTION...]: the client is on vm1.
pair() {
    local host=$1 port=$2 status=0 address
    shift 2
    address=$(on "$host" printenv PVRDMA_ADDRESS)
    echo "$port on $host:  pvrdma-run --port $port -- $*"
    on "$host" timeout 60 pvrdma-run --port "$port" -- "$@" \
        >"$work/server" 2>&1 &
    server=$!
    listening "$host" 18515 || return 1
    echo "vm1 on h1:  pvrdma-run --port vm1 -- $* $address"
    on h1 timeout 60 pvrdma-run --port vm1 -- "$@" "$address" \
        >"$work/client" 2>&1 &
    client=$!
    sleep 1                     # For a look in the middle of it.
    on h1 ovs-appctl pvrdma/show vm1 >"$work/show"
    wait "$client" || status=1
    wait "$server" || status=1
    server=
    [ "$status" = 0 ] || cat "$work/server"
    tail -n 4 "$work/client"
    grep ' qp ' "$work/show"
    return "$status"
}

# reasons PORT HOST: why vm1 reaches PORT as it does.
reasons() {
    local gid
    gid=$(on "$2" ovs-appctl pvrdma/show "$1" \
        | sed -n 's/.* gid \([^ ]*\) .*/\1/p' | head -n 1)
    on h1 ovs-appctl pvrdma/trace vm1 "$gid"
}

# Prints the definition, a command a line, and runs it as one transaction.
define_switch() {
    local hosts host line n=1
    local -a lines words=() command
    hosts=$(pvrdma-ctl -f csv --no-headings host-list | cut -d, -f1 \
        | sort -V | xargs)
    lines=("switch-add dvs0" "switch-add-host dvs0 $hosts"
        "portgroup-add dvs0 storage vlan=20 max-pinned=8G trust=host"
        "uplink-add dvs0 h1 mlx5_0")
    for host in h1 $hosts; do
        line="port-add dvs0 vm$n portgroup=storage host=$host ip=10.0.20.$n"
        lines+=("$line")
        n=$((n + 1))
    done
    printf 'pvrdma-ctl --wait=hosts'
    for line in "${lines[@]}"; do
        printf ' \\\n    -- %s' "$line"
        read -ra command <<<"$line"
        words+=(-- "${command[@]}")
    done
    printf '\n\n'
    pvrdma-ctl --timeout=60 --wait=hosts "${words[@]}"
}

status=0

say "One definition for all hosts; without an mlx5_0 the uplink stays down"
define_switch || exit 1

say "The switch, its hosts and ports: pvrdma-ctl show"
pvrdma-ctl show

say "On one host: RDMA writes of 64 KiB from vm1 to vm2, for 2 seconds"
pair h1 vm2 ib_write_bw -F -x 0 -s 65536 -D 2 || status=1

say "Across hosts: the same from vm1 to vm3"
pair h2 vm3 ib_write_bw -F -x 0 -s 65536 -D 2 || status=1

say "Why: ovs-appctl pvrdma/trace vm1 <gid of vm2>"
reasons vm2 h1
say "Why: ovs-appctl pvrdma/trace vm1 <gid of vm3>"
reasons vm3 h2

say "Done: the programs did not notice which path they were on."
exit "$status"
