#!/bin/bash
# Stands in for systemctl on the servers of production_world.sh. Each runs one node at most.
set -e
pid_file=$WORLD/n$SERVER.pid

is_running() { [ -e "$pid_file" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$pid_file")/status"; }

setting() { sed -n "s/^$2=//p" "/etc/systemd/system/$1.service"; }

start() {
    case $1 in
    tribe@*)
        if is_running; then echo "a node still runs on server $SERVER" >&2; exit 1; fi
        env -i PATH="$PATH" TRIBE_DATADIR="/var/lib/tribe/${1#*@}" setpriv --reuid tribe --regid tribe --init-groups \
            tribe start --config /etc/tribe/cluster.json --node "${1#*@}" >> "$WORLD/n$SERVER.log" 2>&1 &
        echo $! > "$pid_file"
        ;;
    *.timer) test -e "/etc/systemd/system/$1" ;;
    # After a failure, the script pauses for longer than the test may take.
    tribe-backup | tribe-offsite)
        env -i PATH="$PATH" RESTIC_CACHE_DIR="$WORLD/server$SERVER/cache" timeout 120 \
            "$WORLD/package$(setting "$1" ExecStart | sed 's|^/usr/lib||')"
        ;;
    *)
        env -i PATH="$PATH" $(cat "$(setting "$1" EnvironmentFile)") $(setting "$1" ExecStart | sed 's|^/usr/bin/||') \
            >> "$WORLD/$1.log" 2>&1 &
        ;;
    esac
}

stop_node() {
    kill "$(cat "$pid_file")"
    timeout 120 tail --pid "$(cat "$pid_file")" --sleep-interval 0.1 --follow /dev/null
}

case "$*" in
'enable nftables') ;;
'restart nftables') nft -f /etc/nftables.conf ;;
'restart tribe@'*) stop_node; start "$2" ;;
'disable --now tribe@'*) stop_node ;;
'enable --now '*) for unit in "${@:3}"; do start "$unit"; done ;;
'start '*) start "$2" ;;
*) echo "no stand-in for systemctl $*" >&2; exit 1 ;;
esac
