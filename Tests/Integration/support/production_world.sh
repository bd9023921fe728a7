# Sourced by test_production_page.py in namespaces of its own: the servers of docs/production.md on one machine, with
# stand-ins for what it lacks: apt, ssh, an editor, an authority for certificates, and systemd. The servers share
# /etc, except for /etc/tribe. The package's files of /usr/lib are in $WORLD/package.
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
mkdir -p /etc/tribe /etc/systemd/system "$WORLD/package/tribe"
cp "$DEPLOY"/{backup,offsite,new-certificate} "$WORLD/package/tribe"
cp "$DEPLOY"/tribe-{backup,offsite}.* /etc/systemd/system
ip link set lo up
for number in 1 2 3 4; do
    ip address add "203.0.113.$number/32" dev lo
    ip address add "2001:db8::$number/128" dev lo nodad
    printf "%s tribe$number.example.com\n" "203.0.113.$number" "2001:db8::$number" >> /etc/hosts
done

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=authority -keyout "$WORLD/authority.key" \
    -out "$WORLD/authority.pem" 2>/dev/null
cat "$WORLD/authority.pem" >> /etc/ssl/certs/ca-certificates.crt

install -m 755 "$PROGRAM" "$WORLD/bin/tribe"
install -m 755 "$(dirname "${BASH_SOURCE[0]}")/production_systemctl.sh" "$WORLD/bin/systemctl"
export PATH=$WORLD/bin:$PATH

# The application's handler for jobs.
printf '#!/bin/sh\necho "$TRIBE_JOB_TYPE" >> %s/sent\n' "$WORLD" > /usr/local/bin/send-mail
chmod 755 /usr/local/bin/send-mail

# As the package does: a first installation starts a single node, a later one restarts the node of the server.
apt() {
    case "$*" in
    *--reinstall*) systemctl restart "tribe@n$SERVER" ;;
    *.deb*)
        cp "$DEPLOY/debian/cluster.json" /etc/tribe/
        systemctl enable --now tribe@n1
        tribe status --wait all --timeout 1m > /dev/null
        ;;
    esac
}

# on NUMBER COMMANDS: runs them with that server's own settings and data.
on() {
    install -d "$WORLD/server$1" "$WORLD/server$1/etc"
    install -d -o tribe "$WORLD/server$1/data"
    SERVER=$1 unshare --mount bash -ec "mount --bind $WORLD/server$1/etc /etc/tribe
        mount --bind $WORLD/server$1/data /var/lib/tribe
        $2"
}

ssh() { getent hosts "$1" > /dev/null && on "${1//[^0-9]/}" "${*:2}"; }

scp() { local from=${2%%:*}; cp "$1" "$WORLD/server${from//[^0-9]/}/etc/${2#*:/etc/tribe/}" "$3"; }

# The operator pastes the saved lines.
editor() { cat "$WORLD/saved.env" > "$1"; }

# Only checks that there is something to copy, and a server to copy it to.
rsync() {
    local word
    for word in "${@:1:$#-1}"; do [[ $word == -* ]] || ls "$word" > /dev/null || return; done
    word=${*: -1}
    getent hosts "${word%%:*}" > /dev/null
}

certbot() {
    local hook=${*: -1} folder=$WORLD/certificate
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=tribe -days 30 \
        -CA "$WORLD/authority.pem" -CAkey "$WORLD/authority.key" -addext basicConstraints=critical,CA:FALSE \
        -addext "subjectAltName=DNS:$4" \
        -keyout "$folder/privkey.pem" -out "$folder/fullchain.pem" 2>/dev/null
    RENEWED_LINEAGE=$folder "$WORLD/package${hook#/usr/lib}"
}

renew() { ssh "$1" certbot certonly --standalone -d "$1" --deploy-hook /usr/lib/tribe/new-certificate; }
export -f apt certbot editor on renew rsync scp ssh
