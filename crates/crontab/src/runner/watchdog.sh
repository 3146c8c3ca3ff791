#!/bin/sh
# Ends the commands of a runner that has died. The runner writes `session_ID=1` and `unset session_ID` to the standard input,
# which the system closes at its death. $1 has the seconds from SIGTERM to SIGKILL.
trap '' HUP INT TERM
while read -r change; do eval "$change"; done
sessions=$(set | while IFS='_=' read -r name id _; do [ "$name" = session ] && printf ' %s ' "$id"; done)
[ -n "$sessions" ] || exit 0

send() {
    signal=$1
    for id in $sessions; do kill -s "$signal" -- "-$id"; done
    for process in /proc/[0-9]*; do
        read -r stat <"$process/stat" || continue
        # shellcheck disable=SC2086 # The fields are the state, the parent, the group and the session.
        set -- ${stat##*) }
        case $sessions in *" ${4:-none} "*) [ "$3" = "$4" ] || kill -s "$signal" "${process#/proc/}" ;; esac
    done
}

send TERM
sleep "$1"
send KILL
# A process may have forked during the first pass.
send KILL
