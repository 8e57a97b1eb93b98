#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# What ./quickstart demo runs inside pvrdma-sandbox: two unmodified programs
# of the package perftest between the ports p1 and p2.
set -u

work=$(mktemp -d) || exit 1
server=
client=

# shellcheck disable=SC2317
cleanup() {
    local pid
    for pid in $server $client; do
        kill "$pid" 2>/dev/null
    done
    rm -rf "$work"
}
trap cleanup EXIT

say() {
    printf '\n=== %s\n' "$*"
}

# wait_for SECONDS COMMAND...: until COMMAND succeeds.
wait_for() {
    local deadline=$((SECONDS + $1))
    shift
    while ! "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || return 1
        sleep 0.1
    done
}

# The programs meet over TCP first, to exchange queue pair numbers.
free_port() {
    python3 -c 'import socket
s = socket.socket()
s.bind(("", 0))
print(s.getsockname()[1])'
}

# shellcheck disable=SC2317
listening() {
    ss -Hltn "sport = :$1" | grep -q .
}

# carries PROGRAM: both its ends have their path; what the switch says of it
# is then in $work/show.  (The sessions of the program before may linger.)
# shellcheck disable=SC2317
carries() {
    ovs-appctl pvrdma/show >"$work/show" || return 1
    [ "$(grep -c "session .* $1 " "$work/show")" = 2 ] \
        && [ "$(grep -c ' memcpy ' "$work/show")" = 2 ]
}

# start PROGRAM [OPTION...]: both ends in the background.
start() {
    local program=$1 port
    shift
    port=$(free_port)
    echo "p2:  pvrdma-run --port p2 -- $program $*"
    pvrdma-run --port p2 -- "$program" -p "$port" "$@" \
        >"$work/server" 2>&1 &
    server=$!
    wait_for 20 listening "$port" || return 1
    echo "p1:  pvrdma-run --port p1 -- $program $* 127.0.0.1"
    timeout 60 pvrdma-run --port p1 -- "$program" -p "$port" "$@" 127.0.0.1 \
        >"$work/client" 2>&1 &
    client=$!
}

finish() {
    local status=0
    wait "$client" || status=$?
    client=
    # The server ends with its client; if not, this demo ends it.
    if [ "$status" != 0 ] || ! wait_for 10 gone "$server"; then
        kill "$server" 2>/dev/null
    fi
    wait "$server" || status=1
    server=
    if [ "$status" != 0 ]; then
        echo "It failed.  The server said:"
        tail -n 20 "$work/server"
        echo "The client said:"
    fi
    tail -n 20 "$work/client"
    return "$status"
}

# Stock columns are refreshed once a second.
# shellcheck disable=SC2317
settled() {
    ! ovs-vsctl get Interface p1 status | grep -q 'pids='
}

# shellcheck disable=SC2317
gone() {
    ! kill -0 "$1"
}

status=0

say "The device that a program on port p1 sees"
pvrdma-run --port p1 -- ibv_devinfo || status=1

say "Latency of 8-byte messages, p1 to p2 (microseconds)"
{ start ib_send_lat -F -x 0 -s 8 -n 5000 && finish; } || status=1

say "Bandwidth of 64 KiB RDMA writes, p1 to p2, for 3 seconds"
if start ib_write_bw -F -x 0 -s 65536 -D 3; then
    wait_for 10 carries ib_write_bw || status=1
    finish || status=1
    say "ovs-appctl pvrdma/show, taken while it ran"
    cat "$work/show"
else
    status=1
fi

wait_for 5 settled
say "What stock ovs-vsctl shows of the ports"
for port in p1 p2; do
    for column in status statistics; do
        printf '%s %s ' "$port" "$column"
        ovs-vsctl get Interface "$port" "$column"
    done
done

say "Done: both programs are the distribution's own, no RDMA device is here."
exit "$status"
