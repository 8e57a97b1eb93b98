# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
# shellcheck shell=sh
#
# Shell functions of the Autotest suite.  Every wait is bounded.

# pv_scale SECONDS: prints that time limit multiplied by PVRDMA_TIME_FACTOR, in
# whole seconds.
pv_scale() {
    case ${PVRDMA_TIME_FACTOR+.}$1 in
    *[!0-9]*) ;;
    *) echo "$1"; return ;;
    esac
    LC_ALL=C awk -v seconds="$1" -v factor="${PVRDMA_TIME_FACTOR-1}" 'BEGIN {
        if (factor !~ /^[0-9]+(\.[0-9]+)?$/ || factor + 0 < 1) {
            print "PVRDMA_TIME_FACTOR: \"" factor "\" is not a decimal " \
                "number of at least 1; give one such as 2.5, or unset it" \
                >"/dev/stderr"
            exit 1
        }
        printf "%d\n", seconds * factor + 0.999 }'
}

# pv_wait COMMAND...: until COMMAND succeeds, at most PV_WAIT_S seconds, which
# are scaled, or PV_WITHIN_S, a limit that the product must keep.
pv_wait() {
    pv_tries=$((${PV_WITHIN_S:-$(pv_scale "${PV_WAIT_S:-60}")} * 20))
    while test "$pv_tries" -gt 0; do
        "$@" >/dev/null 2>&1 && return 0
        pv_tries=$((pv_tries - 1))
        sleep 0.05
    done
    echo "waited in vain for: $*" >&2
    return 1
}

# pv_wait_sh 'SHELL CODE'
pv_wait_sh() {
    pv_wait sh -c "$1"
}

pv_gone() {
    ! kill -0 "$1" 2>/dev/null
}

# pv_ended PID: PID, a child of ours, runs no longer (a zombie does not).
pv_ended() {
    read -r pv_stat 2>/dev/null <"/proc/$1/stat" || pv_stat=
    case ${pv_stat##*) } in
    '' | Z* | X*) return 0 ;;
    *) return 1 ;;
    esac
}

# pv_free_port: prints a TCP port that is free on every address.  The port is
# below Linux's ephemeral range, so no other test's connection takes it.
pv_free_port() {
    "${PYTHON3-python3}" -c 'import contextlib, random, socket, sys
for port in random.sample(range(20000, 32768), 100):
    with contextlib.suppress(OSError), socket.socket() as probe:
        probe.bind(("", port))
        print(port)
        sys.exit()
sys.exit("no TCP port is free")'
}

# pv_listening TCP-PORT, or the server's PID ended, which is no use waiting.
pv_listening() {
    ss -Hltn "sport = :$1" | grep -q . || pv_ended "$2"
}

# pv_far_pair PROGRAM [OPTION...]: a server on h2p1, a client on h1p1, of a
# sandbox with two hosts.
pv_far_pair() {
    on h2 timeout "$(pv_scale 150)" pvrdma-run --port h2p1 -- "$@" \
        >server.out 2>&1 &
    pv_server_pid=$!
    echo "$pv_server_pid" >>pids
    # What listens is in h2's namespace.
    pv_wait on h2 sh -c 'ss -Hltn | grep -q ":18515 "' || cat server.out
    on h1 timeout "$(pv_scale 150)" pvrdma-run --port h1p1 -- "$@" \
        10.1.0.2 || cat server.out
    wait "$pv_server_pid"
}

# pv_input COMMAND...: prints the file that is its standard input.  Debian 13's
# ucx_perftest expects mpirun unless that is a terminal.
pv_input() {
    case " $* " in
    *" ucx_perftest "*) echo /dev/ptmx ;;
    *) echo /dev/null ;;
    esac
}

# pv_server PORT PROGRAM [OPTION...]: starts PROGRAM as a server on the switch
# port PORT; sets pv_server_pid and pv_tcp_port.
pv_server() {
    pv_port=$1
    shift
    pv_tcp_port=$(pv_free_port)
    pvrdma-run --port "$pv_port" -- "$@" -p "$pv_tcp_port" \
        <"$(pv_input "$@")" >"server-$pv_tcp_port.out" 2>&1 &
    pv_server_pid=$!
    echo "$pv_server_pid" >>pids
    pv_wait pv_listening "$pv_tcp_port" "$pv_server_pid"
}

# pv_client PORT PROGRAM [OPTION...]: runs the client to its end, at most
# PV_RUN_S seconds.
pv_client() {
    pv_port=$1
    shift
    timeout "$(pv_scale "${PV_RUN_S:-150}")" pvrdma-run --port "$pv_port" -- \
        "$@" -p "$pv_tcp_port" 127.0.0.1 <"$(pv_input "$@")"
}

# pv_finish STATUS: waits for the server; both must have ended well.
pv_finish() {
    if test "$1" != 0 || ! pv_wait pv_ended "$pv_server_pid"; then
        kill -9 "$pv_server_pid" 2>/dev/null
        echo "client's status $1; the server said:"
        cat "server-$pv_tcp_port.out"
        wait "$pv_server_pid" 2>/dev/null
        return 1
    fi
    wait "$pv_server_pid" || {
        pv_status=$?
        echo "server's status $pv_status; it said:"
        cat "server-$pv_tcp_port.out"
        return 1
    }
}

# pv_pair PROGRAM [OPTION...]: a server on PV_SERVER (p2) and a client on
# PV_CLIENT (p1).
pv_pair() {
    pv_server "${PV_SERVER:-p2}" "$@" || return 1
    pv_client "${PV_CLIENT:-p1}" "$@"
    pv_finish $?
}

# pv_perftest_options PROGRAM: prints a line for each variation that PROGRAM
# lists in its help.  Only one with PVRDMA_BRIEF=yes, or without
# PVRDMA_FULL=yes.
pv_perftest_options() {
    "$1" -h >help.out 2>&1
    # Message sizes are where there is a choice of them.
    pv_size=
    pv_lists '-s, --size' && pv_size=' -s 4096'
    if test "$PVRDMA_BRIEF" = yes || test "$PVRDMA_FULL" != yes; then
        printf '%s\n' "-n 100$pv_size"
        return
    fi
    pv_option '-a, --all' '-a -n 100'
    pv_option '-b, --bidirectional' "-b$pv_size"
    pv_option '-e, --events' "-e$pv_size"
    pv_option '-q, --qp=' "-q 16$pv_size"
    pv_option '--use-srq' "--use-srq$pv_size"
    pv_option '-I, --inline' '-I 128 -s 128'
    pv_option '-D, --duration' "-D 10$pv_size"
    pv_option '-c, --connection=.*UC' "-c UC$pv_size"
    if pv_lists '-a, --all'; then
        pv_option '-b, --bidirectional' '-b -a -n 100'
        pv_option '-q, --qp=' '-q 16 -a -n 20'
        pv_option '-c, --connection=.*UC' '-c UC -a -n 100'
    fi
}

pv_lists() {
    grep -qe "$1" help.out
}

# pv_option PATTERN OPTIONS
pv_option() {
    ! pv_lists "$1" || printf '%s\n' "$2"
}

# pv_background PROGRAM [OPTION...]: the same, in the background; sets
# pv_client_pid.  pv_join waits for both.
pv_background() {
    pv_server "${PV_SERVER:-p2}" "$@" || return 1
    pvrdma-run --port "${PV_CLIENT:-p1}" -- "$@" -p "$pv_tcp_port" 127.0.0.1 \
        >"client-$pv_tcp_port.out" 2>&1 &
    pv_client_pid=$!
    echo "$pv_client_pid" >>pids
}

pv_join() {
    pv_wait pv_ended "$pv_client_pid" || kill -9 "$pv_client_pid"
    pv_status=0
    wait "$pv_client_pid" || pv_status=$?
    cat "client-$pv_tcp_port.out"
    pv_finish "$pv_status"
}

# pv_carries: some QP pair of the switch has its path.
pv_carries() {
    ovs-appctl pvrdma/show | grep -q ' memcpy '
}

# pv_idle: no session is left on any port.
pv_idle() {
    ovs-appctl pvrdma/show >show.out && ! grep -q 'session' show.out
}

# pv_agent_pid: of the running agent.
pv_agent_pid() {
    cat "$OVS_RUNDIR/ovs-pvrdmad.pid"
}

# pv_agent_restart: starts a new agent in place of one that was killed.
pv_agent_restart() {
    "$OVS_RUNDIR/ovs-pvrdmad.start" </dev/null >>logs/ovs-pvrdmad.err 2>&1 &
    echo $! >>pids
    pv_wait ovs-appctl pvrdma/show
}

# pv_cleanup: at the end of each test, also of a failed one.
pv_cleanup() {
    if test -f pids; then
        while read -r pv_pid; do
            # timeout(1) leads a group, which has its command.
            pv_ended "$pv_pid" || kill -9 "-$pv_pid" 2>/dev/null ||
                kill -9 "$pv_pid" 2>/dev/null
        done <pids
    fi
    if test -n "$pv_sandbox_pid"; then
        kill "$pv_sandbox_pid" 2>/dev/null
        pv_wait pv_ended "$pv_sandbox_pid" || kill -9 "$pv_sandbox_pid"
        pv_sandbox_pid=
    fi
}

# pv_start [OPTION...]: a sandbox in the background, its environment here.
# Its ports have no options, unless an OPTION is "--trust host".
pv_start() {
    case " $* " in
    *" --hosts "*) set -- --trust default "$@" ;;
    esac
    trap pv_cleanup 0
    mkdir -p logs
    rm -f sandbox.env
    pvrdma-sandbox --log-dir logs "$@" -- sh -c '
        export -p | grep -E "^export (PATH|OVS_[A-Z]*|PVRDMA_[A-Z]*)=" \
            >env.tmp
        mv env.tmp sandbox.env
        exec sleep "$0"' "$(pv_scale 900)" </dev/null >sandbox.out 2>&1 &
    pv_sandbox_pid=$!
    PV_WAIT_S=150 pv_wait pv_started || return 1
    if test ! -f sandbox.env; then
        cat sandbox.out
        return 1
    fi
    . ./sandbox.env
}

pv_started() {
    test -f sandbox.env || pv_ended "$pv_sandbox_pid"
}

# pv_end_restarted: ends the daemons that the test has started again.  The
# sandbox does not know them, and a daemon that outlives its ovsdb-server may
# warn of the broken connection.
pv_end_restarted() {
    for pv_daemon in ovs-pvrdmad ovs-vswitchd; do
        for pv_file in "$PVRDMA_SANDBOX/$pv_daemon.pid" \
            "$PVRDMA_SANDBOX"/h*/"$pv_daemon.pid"; do
            if pv_pid=$(cat "$pv_file" 2>/dev/null) &&
                grep -qsx "$pv_pid" pids && kill "$pv_pid" 2>/dev/null; then
                pv_wait pv_ended "$pv_pid"
            fi
        done
    done
}

# pv_stop [ALLOWED [hostile]]: ends the sandbox; fails on what the daemons
# complained of, but for lines that match the extended regular expression
# ALLOWED.  Only a "hostile" peer may be blamed for what it sent.
pv_stop() {
    pv_end_restarted
    kill "$pv_sandbox_pid"
    pv_wait pv_ended "$pv_sandbox_pid" || return 1
    pv_status=0
    wait "$pv_sandbox_pid" || pv_status=$?
    pv_sandbox_pid=
    if test "$pv_status" != 143; then
        echo "the sandbox ended with status $pv_status"
    fi
    cat sandbox.out
    pv_blame='pvrdma_peers\|WARN\|.*(broke the protocol|hello)'
    pv_blame="$pv_blame|\|WARN\|.*(error parsing stream|bad JSON-RPC)"
    pv_blame="$pv_blame|\|WARN\|tcp:.*Protocol error"
    if test "$2" = hostile; then
        set -- "${1:-^$}|$pv_blame|pvrdma_peers\|WARN\|.*: refused"
    else
        grep -hE "$pv_blame" logs/*.log
    fi
    # What stock Open vSwitch says on a machine that is slow or has no kernel
    # datapath is none of our business; nor that a client of the database, or
    # the agent, has ended while it was being told, or asked, something.  Of
    # hosts that come at the same time each makes the row of their switch or
    # port, or the first claim; an index refuses the second, which tries again.
    grep -HE '\|(WARN|ERR|EMER)\|' logs/*.log \
        | grep -vE 'pvrdma-db[^:]*:.*WARN\|tcp:.*(Broken pipe|reset by peer)' \
        | sed 's/^[^:]*://' | grep -vE \
        -e 'timeval(\([^)]*\))?\|WARN' \
        -e '(jsonrpc|reconnect)\|WARN\|unix#.*(Broken pipe|reset by peer)' \
        -e 'jsonrpc\|WARN\|unix:.*\.ctl: .*(Broken pipe|reset by peer)' \
        -e 'ovsdb_idl\|WARN\|.*multiple rows in ."(Switch|Port)." table' \
        -e 'ovsdb_idl\|WARN\|.*multiple rows .* and ."claim."\.' \
        -e 'fatal_signal.*\|WARN\|terminating with signal 15' \
        -e 'ovs_rcu\([^)]*\)\|WARN\|blocked [0-9]+ ms waiting' \
        -e 'ovs_numa\|' \
        -e 'jsonrpc\|WARN\|Dropped [0-9]+ log messages' \
        -e "Generic Netlink family '[a-z_]*' does not exist" \
        -e "${1:-^$}"
    cat logs/*.err
    :
}

# pv_make_hca DEVICE GID [STATE]: makes an RDMA device in the files that the
# agent takes for sysfs (see uplinks.at).
pv_make_hca() {
    pv_hca=$PVRDMA_SYSFS/class/infiniband/$1
    mkdir -p "$PVRDMA_SYSFS/class/infiniband_verbs/$1"
    echo "$1" >"$PVRDMA_SYSFS/class/infiniband_verbs/$1/ibdev"
    mkdir -p "$pv_hca/ports/1/gids" "$pv_hca/ports/1/gid_attrs/types" \
        "$pv_hca/ports/1/gid_attrs/ndevs" "$PVRDMA_SYSFS/class/net/eth-$1"
    echo 1500 >"$PVRDMA_SYSFS/class/net/eth-$1/mtu"
    echo 20.5.1 >"$pv_hca/fw_ver"
    echo 0200:00ff:fe00:0001 >"$pv_hca/node_guid"
    echo Ethernet >"$pv_hca/ports/1/link_layer"
    echo '100 Gb/sec (4X EDR)' >"$pv_hca/ports/1/rate"
    echo "$2" >"$pv_hca/ports/1/gids/0"
    echo RoCE v2 >"$pv_hca/ports/1/gid_attrs/types/0"
    echo "eth-$1" >"$pv_hca/ports/1/gid_attrs/ndevs/0"
    echo "${3-4: ACTIVE}" >"$pv_hca/ports/1/state"
}

# pv_cm_listens PORT: a program at the switch port PORT listens by rdma_cm, or
# the server has ended, which is no use waiting.
pv_cm_listens() {
    $pv_cm_there ovs-appctl pvrdma/show "$1" | grep -q ' listens ' ||
        pv_ended "$pv_server_pid"
}

# pv_cm_server 'COMMAND': starts a server that listens by rdma_cm, on p2, or in
# a sandbox with two hosts on h2p1.
pv_cm_server() {
    if test -n "$PV_CM_FAR"; then
        pv_cm_there="on h2"
        pv_port=h2p1
    else
        pv_cm_there=
        pv_port=p2
    fi
    # shellcheck disable=SC2086
    $pv_cm_there timeout "$(pv_scale 250)" pvrdma-run --port "$pv_port" -- $1 \
        >server.out 2>&1 &
    pv_server_pid=$!
    echo "$pv_server_pid" >>pids
    pv_wait pv_cm_listens "$pv_port"
}

# pv_cm_status STATUS FILE: returns STATUS, that of a program which has written
# FILE; but 0 for an rping that only stumbled on its way out.  Debian 12's
# closes its event channel there while a thread may be about to read it again,
# with the kernel's rdma_cm as with ours (rdma-core's pull request 1622).
pv_cm_status() {
    if test "$1" = 255 && grep -q 'DISCONNECT EVENT' "$2" &&
        grep -q 'rdma_get_cm_event: Bad file descriptor$' "$2" &&
        ! grep -q 'rping [a-z]* failed' "$2"; then
        return 0
    fi
    return "$1"
}

# pv_cm_wait: waits for the server, which must end well.
pv_cm_wait() {
    wait "$pv_server_pid"
    pv_cm_status $? server.out
}

# pv_cm_client 'COMMAND': on p1 or h1p1.
pv_cm_client() {
    if test -n "$PV_CM_FAR"; then
        set -- "on h1" h1p1 "$1"
    else
        set -- "" p1 "$1"
    fi
    # shellcheck disable=SC2086
    $1 timeout "$(pv_scale 100)" pvrdma-run --port "$2" -- $3 2>client.err
    set -- $?
    cat client.err >&2
    pv_cm_status "$1" client.err
}

# pv_cm_pair 'SERVER' 'CLIENT': both must end well.
pv_cm_pair() {
    pv_cm_server "$1" && pv_cm_client "$2" && pv_cm_wait && return
    pv_status=$?
    echo "status $pv_status; the server said:"
    cat server.out
    return "$pv_status"
}
