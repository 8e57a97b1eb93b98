# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
# shellcheck shell=sh
#
# Shell functions for tests of the Pvrdma database, on its own: an
# ovsdb-server without a switch.

# pv_database_start: serves a new database in ./db; OVS_RUNDIR leads there.
pv_database_start() {
    PVRDMA_PKGDATADIR=$(pv_pkgdata) || return 1
    mkdir -p db logs || return 1
    trap pv_database_end 0
    # Short names: paths of sockets have at most 107 bytes.
    OVS_RUNDIR=$(mktemp -d /tmp/pvdb.XXXXXX) || return 1
    OVS_DBDIR=$OVS_RUNDIR
    export OVS_RUNDIR OVS_DBDIR PVRDMA_PKGDATADIR
    unset PVRDMA_DB
    ovsdb-tool create db/pvrdma.db "$PVRDMA_PKGDATADIR/pvrdma.ovsschema" \
        || return 1
    ovsdb-server --no-chdir -vconsole:off --log-file="$(pwd)/logs/db.log" \
        --pidfile="$OVS_RUNDIR/ovsdb-server.pid" \
        --remote="punix:$OVS_RUNDIR/db.sock" "$@" db/pvrdma.db \
        </dev/null >logs/db.err 2>&1 &
    pv_database_pid=$!
    # The socket's file exists before the server listens.
    pv_wait ovsdb-client list-dbs "unix:$OVS_RUNDIR/db.sock" >/dev/null 2>&1 \
        || return 1
    pvrdma-ctl init
}

# pv_pkgdata: where the schema is.
pv_pkgdata() {
    for pv_dir in "$PVRDMA_TESTDIR/../ovsdb" \
        "$PVRDMA_BINDIR/../share/ovs-pvrdma"; do
        if test -f "$pv_dir/pvrdma.ovsschema"; then
            (cd "$pv_dir" && pwd)
            return
        fi
    done
    echo "pvrdma.ovsschema is not to be found" >&2
    return 1
}

pv_database_end() {
    pv_cleanup
    if test -n "$pv_database_pid"; then
        kill "$pv_database_pid" 2>/dev/null
        pv_wait pv_ended "$pv_database_pid" || kill -9 "$pv_database_pid"
        pv_database_pid=
    fi
    case $OVS_RUNDIR in
    /tmp/pvdb.*) rm -rf "$OVS_RUNDIR" ;;
    esac
}

# pv_database_stop [ALLOWED]: ends it, and prints what it complained of.
pv_database_stop() {
    kill "$pv_database_pid"
    pv_wait pv_ended "$pv_database_pid" || return 1
    pv_database_pid=
    grep -hE '\|(WARN|ERR|EMER)\|' logs/*.log | grep -vE \
        -e 'timeval(\([^)]*\))?\|WARN' \
        -e '(jsonrpc|reconnect)\|WARN\|unix#.*(Broken pipe|reset by peer)' \
        -e 'fatal_signal.*\|WARN\|terminating with signal 15' \
        -e 'jsonrpc\|WARN\|Dropped [0-9]+ log messages' \
        -e "${1:-^$}"
    cat logs/*.err
    pv_database_end
}

pv_now_ms() {
    echo $(($(date +%s) * 1000))
}

# pv_fake_host NAME ADDRESS: what an agent that lives writes of its host.
pv_fake_host() {
    pvrdma-ctl create Host "name=$1" "hostname=$1.example" \
        "encap_ip=\"$2\"" encap_port=4799 -- \
        create Host_Private "host=$1" "alive_at=$(pv_now_ms)" >/dev/null
}

# pv_fake_binding HOST SWITCH PORT CLAIMED-AT [GID [CLAIM]]: what it writes of
# a port; without CLAIM it was not the first, nor was anybody.
pv_fake_binding() {
    pvrdma-ctl create Port_Binding "host=$1" "switch=$2" "port=$3" \
        "claimed_at=$4" "claim=\"${6-later $1}\"" vlan=0 up=true \
        ids=namespace hw_version=18 -- \
        create Port_Gid "host=$1" "switch=$2" "port=$3" vlan=0 \
        "gid=\"fe80::${5:-1}\"" type=rocev2 "claimed_at=$4" \
        "claim=\"${6-later $1}\"" >/dev/null
}

# pv_keys NAME...: an authority in ./$pv_keys_dir, and keys for each NAME whose
# certificate has it as its CN.
pv_keys() {
    pv_pki=$(pwd)/${pv_keys_dir:-pki}
    ovs-pki --dir="$pv_pki" --log="$(pwd)/pki.log" init || return 1
    for pv_name; do
        (cd "$pv_pki" && ovs-pki --dir="$pv_pki" --log=pki.log --unique \
            req+sign "$pv_name" switch) || return 1
    done
}

# pv_key_options NAME: the options of Open vSwitch's programs for its keys.
pv_key_options() {
    pv_pki=$(pwd)/${pv_keys_dir:-pki}
    echo "--private-key=$pv_pki/$1-privkey.pem" \
        "--certificate=$pv_pki/$1-cert.pem" \
        "--ca-cert=$(pwd)/pki/switchca/cacert.pem"
}

# pv_as HOST OPERATIONS: a transaction over TLS, as that host, on the database
# that listens at $pv_db_port; fails, with the reason, if it was refused.
pv_as() {
    # shellcheck disable=SC2046
    ovsdb-client "$PV_TIMEOUT" $(pv_key_options "$1") transact \
        "ssl:127.0.0.1:$pv_db_port" "$("${PYTHON3-python3}" -c '
import json, sys
print(json.dumps(["Pvrdma"] + json.loads(sys.argv[1])))' "$2")" \
        >as.out || return 1
    cat as.out
    if grep '"error"' as.out >&2; then
        return 1
    fi
}
