# Sourced by test_production_page.py in namespaces of its own: the servers of docs/production.md on one machine, with
# stand-ins for what it lacks: apt, ssh, an authority for certificates, and systemd. The servers share /etc.
#
# WORLD: a folder for everything that is written. PROGRAM: the program under test. DEPLOY: scripts/deploy.
mkdir "$WORLD/bin" "$WORLD/certificate" "$WORLD/local"
mkdir -p "$WORLD/lib/tribe" "$WORLD/backups"
cp -a /etc "$WORLD/etc"
mount --bind "$WORLD/etc" /etc
mount --bind "$WORLD/lib" /var/lib
mount --bind "$WORLD/backups" /var/backups
mount --bind "$WORLD/local" /usr/local/bin
groupadd -f tribe
id tribe >/dev/null 2>&1 || useradd --system -g tribe tribe
chown tribe /var/lib/tribe
# The user tribe has to get there.
chmod a+x "$WORLD"/*/
folder=$WORLD
while [ "$folder" != /tmp ] && [ "$folder" != / ]; do
    chmod a+x "$folder"
    folder=$(dirname "$folder")
done
mkdir -p /etc/tribe /etc/cron.daily /etc/systemd/system
ip link set lo up
for number in 1 2 3; do
    ip address add "203.0.113.$number/32" dev lo
    echo "203.0.113.$number tribe$number.example.com" >> /etc/hosts
done

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=authority -keyout "$WORLD/authority.key" \
    -out "$WORLD/authority.pem" 2>/dev/null
cat "$WORLD/authority.pem" >> /etc/ssl/certs/ca-certificates.crt

install -m 755 "$PROGRAM" "$WORLD/bin/tribe"
export PATH=$WORLD/bin:$PATH

# The application's handler for jobs.
printf '#!/bin/sh\necho "$TRIBE_JOB_TYPE" >> %s/sent\n' "$WORLD" > /usr/local/bin/send-mail
chmod 755 /usr/local/bin/send-mail

# As the package does: a first installation starts a single node, a later one restarts the node of the server.
apt() {
    case "$*" in
    *--reinstall*) stop_node "n$SERVER"; start_node "n$SERVER" ;;
    *.deb*)
        cp "$DEPLOY/debian/cluster.json" /etc/tribe/
        start_node n1
        tribe status --wait all --timeout 1m > /dev/null
        ;;
    esac
}

ssh() { getent hosts "$1" > /dev/null && SERVER=${1//[^0-9]/} "${@:2}"; }

# Only checks that there is something to copy, and a server to copy it to.
rsync() {
    local word
    for word in "${@:1:$#-1}"; do [[ $word == -* ]] || ls "$word" > /dev/null || return; done
    word=${*: -1}
    getent hosts "${word%%:*}" > /dev/null
}

# One certificate for all three names, since the servers share a folder.
certbot() {
    local hook=${*: -1} folder=$WORLD/certificate
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=tribe -days 30 \
        -CA "$WORLD/authority.pem" -CAkey "$WORLD/authority.key" -addext basicConstraints=critical,CA:FALSE \
        -addext 'subjectAltName=DNS:tribe1.example.com,DNS:tribe2.example.com,DNS:tribe3.example.com' \
        -keyout "$folder/privkey.pem" -out "$folder/fullchain.pem" 2>/dev/null
    RENEWED_LINEAGE=$folder "$hook"
}

renew() { certbot /etc/tribe/new-certificate; }
export -f certbot renew

start_node() {
    TRIBE_DATADIR=/var/lib/tribe/$1 setpriv --reuid tribe --regid tribe --init-groups \
        tribe start --config /etc/tribe/cluster.json --node "$1" >> "$WORLD/$1.log" 2>&1 &
    echo $! > "$WORLD/$1.pid"
}

stop_node() {
    kill "$(cat "$WORLD/$1.pid")"
    wait "$(cat "$WORLD/$1.pid")"
}

start_service() {
    local unit=/etc/systemd/system/$1.service
    env -i PATH="$PATH" $(cat "$(sed -n 's/^EnvironmentFile=//p' "$unit")") \
        $(sed -n 's|^ExecStart=/usr/bin/||p' "$unit") >> "$WORLD/$1.log" 2>&1 &
}

systemctl() {
    case "$*" in
    'enable nftables') ;;
    'restart nftables') nft -f /etc/nftables.conf ;;
    'enable --now tribe@'*) start_node "${3#tribe@}" ;;
    'disable --now tribe@'*) stop_node "${3#tribe@}" ;;
    'enable --now '*) start_service "$3" ;;
    *) echo "no stand-in for systemctl $*" >&2; return 1 ;;
    esac
}
