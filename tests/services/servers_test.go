package services

import (
	"strings"
)

// systemctl does what the units of Debian's nginx and PostgreSQL tell systemd to do. While
// the file /run/broken exists, it cannot reload.
const systemctl = `#!/bin/sh
echo "$*" >>/run/systemctl.log
if [ "$1" = show ] && [ $# -gt 3 ]; then
	shift 2
	for unit; do "$0" show -- "$unit"; echo; done
	exit
fi
for unit; do :; done
unit=${unit%.service}
case $unit in
nginx) pid=/run/nginx.pid start=nginx restart=nginx reload="nginx -s reload" ;;
postgresql@*)
	ctl="pg_ctlcluster --skip-systemctl-redirect ${unit#*@}"
	pid=/run/postgresql/${unit#*@}.pid start="$ctl start" restart="$ctl restart" reload="$ctl reload" ;;
*)
	[ "$1" != show ] || { echo LoadState=not-found; exit; }
	echo "no unit $unit" >&2; exit 5 ;;
esac
case $1 in
show) echo LoadState=loaded; [ -e "$pid" ] && echo ActiveState=active || echo ActiveState=inactive ;;
start) exec $start ;;
restart) exec $restart ;;
reload) [ ! -e /run/broken ] || { echo "the test wants this to fail" >&2; exit 1; }; exec $reload ;;
*) echo "the tests' systemctl does not know $1" >&2; exit 1 ;;
esac
`

// site makes nginx ask every client for a certificate.
const site = `server {
	listen 443 ssl;
	ssl_certificate /var/lib/rolekey/grants/web/cert.pem;
	ssl_certificate_key /var/lib/rolekey/grants/web/key.pem;
	ssl_client_certificate /var/lib/rolekey/grants/web/ca.pem;
	ssl_crl /var/lib/rolekey/grants/web/crl.pem;
	ssl_verify_client on;
	location / { return 200 "hello\n"; }
}
`

// database makes PostgreSQL do the same.
const database = `listen_addresses = '*'
ssl_cert_file = '/var/lib/rolekey/grants/db/cert.pem'
ssl_key_file = '/var/lib/rolekey/grants/db/key.pem'
ssl_ca_file = '/var/lib/rolekey/grants/db/ca.pem'
ssl_crl_file = '/var/lib/rolekey/grants/db/crl.pem'
`

// prepare gives every node the tests' systemctl, which the servers of a test also need.
func (w *world) prepare() {
	w.T.Helper()
	nodes, err := w.Nodes(w.Ctx)
	w.Check(err)
	for _, n := range nodes {
		w.write(n.Name, "/usr/sbin/systemctl.new", systemctl) // noded may be running that of an earlier test
		w.sh(n.Name, "chmod 755 /usr/sbin/systemctl.new && mv /usr/sbin/systemctl.new /usr/sbin/systemctl")
		w.sh(n.Name, "install -d -o postgres -g postgres -m 2775 /run/postgresql; mkdir -p /run/systemd/system")
	}
}

// serve starts nginx and PostgreSQL, whose configuration names the files of two grants.
func (w *world) serve(node string) {
	w.T.Helper()
	w.write(node, "/etc/nginx/sites-enabled/default", site)
	w.sh(node, "nginx -t && systemctl start nginx")
	w.write(node, "/etc/postgresql/15/main/conf.d/tls.conf", database)
	w.write(node, "/etc/postgresql/15/main/pg_hba.conf", "local all postgres peer\nhostssl all app all cert map=nodes\n")
	w.write(node, "/etc/postgresql/15/main/pg_ident.conf", "nodes /.* app\n")
	w.sh(node, "systemctl start postgresql@15-main && cd / && runuser -u postgres -- createuser app")
}

// reloads returns how often units were reloaded on a node.
func (w *world) reloads(node string) int {
	w.T.Helper()
	return strings.Count(w.sh(node, "cat /run/systemctl.log"), "reload ")
}

// settled waits until no work is pending, and runs gnt-cluster verify once. It must find no error.
func (w *world) settled() {
	w.T.Helper()
	w.WaitUntilIdle()
	w.RunOnMaster("gnt-cluster", "verify")
}
