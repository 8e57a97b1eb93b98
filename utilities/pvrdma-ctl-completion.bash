# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# Completion of pvrdma-ctl's command line in bash: options, commands, and what
# their arguments are names of.  pvrdma-ctl itself says what commands it has.

# Each function prints one candidate on a line.
_pvrdma_ctl_say() {
    printf '%s\n' "$@"
}

# _pvrdma_ctl_names TABLE COLUMN: the names that the database has.
_pvrdma_ctl_names() {
    pvrdma-ctl --timeout=1 --bare --columns="$2" list "$1" 2>/dev/null \
        | sed '/^$/d'
}

# _pvrdma_ctl_argument WHAT: candidates for an argument, given as in usage.
_pvrdma_ctl_argument() {
    case $1 in
    SWITCH) _pvrdma_ctl_names Switch name ;;
    PORT) _pvrdma_ctl_names Port name ;;
    HOST) _pvrdma_ctl_names Host name ;;
    DOMAIN) virsh list --all --name 2>/dev/null ;;
    PROTOCOL) _pvrdma_ctl_say protocol=nvme ;;
    GID) _pvrdma_ctl_names Native_Endpoint gid ;;
    VLAN) _pvrdma_ctl_names Native_Endpoint vlan ;;
    GROUP) _pvrdma_ctl_names Port_Group name ;;
    UPLINK) _pvrdma_ctl_names Uplink_Definition name ;;
    OPTION)
        _pvrdma_ctl_say name= port= gid-index= priority= traffic-class= \
            service-level= address= bypass-ipsec= ;;
    POLICY)
        _pvrdma_ctl_say path={auto,memcpy,hca,tcp} \
            protect-traffic={true,false} ;;
    FILE) compgen -f -- "${COMP_WORDS[COMP_CWORD]}" ;;
    KEY)
        _pvrdma_ctl_say host portgroup vlan path peers arrays ip mac ids \
            companion{,-ip} \
            hw-version protocol trust direct-group hca socket-owner dhcp \
            calls-per-second native-listen doorbells fail-fast host-nqn \
            dhcp-routes max-{pause,rate,sessions,qp,cq,mr,pinned,shm,channels}
        ;;
    SETTING)
        _pvrdma_ctl_names Host name | sed 's/^/host=/'
        _pvrdma_ctl_names Port_Group name | sed 's/^/portgroup=/'
        _pvrdma_ctl_say path={auto,memcpy,hca,tcp}
        _pvrdma_ctl_argument KEY \
            | sed -E '/^(host|portgroup|path)$/d; s/$/=/' ;;
    TABLE)
        _pvrdma_ctl_say Global Switch Port Port_Binding Port_Gid Host \
            Host_Private Uplink Translation Live_Path Gateway_Path \
            Native_Endpoint Connection SSL RBAC_Role RBAC_Permission \
            Port_Group Uplink_Definition Live_Connection ;;
    RECORD) _pvrdma_ctl_names "$2" name ;;
    esac
}

# _pvrdma_ctl_join: candidates after host-join, whose options follow it.
_pvrdma_ctl_join() {
    local option=${COMP_WORDS[COMP_CWORD - 1]}
    [ "$option" != = ] || option=${COMP_WORDS[COMP_CWORD - 2]}
    case $option in
    --switch) _pvrdma_ctl_argument SWITCH ;;
    --private-key | --certificate | --ca-cert) _pvrdma_ctl_argument FILE ;;
    host-join | --name | --ip | --timeout) ;;
    *) _pvrdma_ctl_say --{switch,name,ip,timeout,dry-run} \
            --{private-key,certificate,ca-cert} ;;
    esac
}

_pvrdma_ctl() {
    local current=${COMP_WORDS[COMP_CWORD]} command='' table='' i n=0 words=''
    local word
    local -a what
    COMPREPLY=()
    # The command that the cursor is in, and how many words follow it.
    for ((i = 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        --) command='' ;;
        -* | =) ;;
        *)
            # bash has made three words of "--option=value".
            if [ "${COMP_WORDS[i - 1]}" = = ]; then
                continue
            elif [ -z "$command" ]; then
                command=${COMP_WORDS[i]} n=0 table=''
            else
                n=$((n + 1))
                [ "$n" != 1 ] || table=${COMP_WORDS[i]}
            fi ;;
        esac
    done
    if [ -z "$command" ]; then
        case $current in
        -*)
            words="$(pvrdma-ctl --options 2>/dev/null)
$(pvrdma-ctl --commands 2>/dev/null | sed 's/,.*//' \
    | tr -d '[]' | tr ' ,' '\n\n')" ;;
        *) words=$(pvrdma-ctl --commands 2>/dev/null | cut -d, -f2) ;;
        esac
    elif [ "$command" = host-join ]; then
        words=$(_pvrdma_ctl_join)
    elif [ "$command" = host-leave ]; then
        words=$(_pvrdma_ctl_say --end-traffic --force --timeout --dry-run)
    else
        read -ra what < <(pvrdma-ctl --commands 2>/dev/null \
            | awk -F, -v c="$command" '$2 == c { print $3 }')
        # !REQUIRED ?OPTIONAL *ANY +SOME
        for i in "${what[@]}"; do
            case $i in
            [*+]*) n=0 ;;
            esac
            if [ "$n" = 0 ]; then
                words+=$'\n'$(_pvrdma_ctl_argument "${i#[?*+!]}" "$table")
                case $i in
                '?'*) ;;
                *) break ;;
                esac
            else
                n=$((n - 1))
            fi
        done
    fi
    # Others choose names, and compgen -W would expand them.
    while IFS= read -r word; do
        if [ -n "$word" ] && [[ $word = "$current"* ]]; then
            [[ $word != *[!-[:alnum:]+,./:=_]* ]] || printf -v word %q "$word"
            COMPREPLY+=("$word")
        fi
    done <<<"$words"
}

complete -F _pvrdma_ctl pvrdma-ctl
