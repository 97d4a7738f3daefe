package programs

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/machines"
)

// program is a row of the table, with its own client.
type program struct {
	name    string
	connect string // succeeds if the server accepts the files in the current folder
	hello   string // the end of the command with which OpenSSL gets the server's certificate
	row
	recipe
}

const curl = "curl -sS --fail -o /dev/null --cert cert.pem --key key.pem --cacert ca.pem https://node2.example.com"

// virsh wants its own names for the files. The daemon's test driver needs no hypervisor.
const virsh = `d=$(mktemp -d) && cp ca.pem $d/cacert.pem && cp cert.pem $d/clientcert.pem && cp key.pem $d/clientkey.pem &&
	virsh -c "test+tls://node2.example.com/default?pkipath=$d" list`

var clients = []program{
	{name: "PostgreSQL", hello: "5432 -starttls postgres", connect: "psql -c 'select 1' " +
		"'host=node2.example.com dbname=postgres user=app sslmode=verify-full sslcert=cert.pem sslkey=key.pem sslrootcert=ca.pem'"},
	{name: "nginx", hello: "443", connect: curl},
	{name: "HAProxy", hello: "8443", connect: curl + ":8443"},
	{name: "etcd", hello: "2379", connect: "etcdctl --cert cert.pem --key key.pem --cacert ca.pem --endpoints https://node2.example.com:2379 put key value"},
	{name: "Redis", hello: "6379", connect: "redis-cli -e --tls --cert cert.pem --key key.pem --cacert ca.pem -h node2.example.com set key value"},
	{name: "MariaDB", hello: "3306 -starttls mysql", connect: "mariadb --ssl-cert cert.pem --ssl-key key.pem --ssl-ca ca.pem " +
		"--ssl-verify-server-cert -h node2.example.com -u app -e 'select 1'"},
	{name: "node_exporter", hello: "9100", connect: curl + ":9100"},
	{name: "libvirt", hello: "16514", connect: virsh},
	{name: "Java", hello: "9443", connect: curl + ":9443"},
	{name: "munge"},
}

// isSecret reports whether the program has a shared key, and no certificate.
func (p program) isSecret() bool { return p.hello == "" }

func (p program) findUnit() string {
	_, unit := p.readSetting("reload|restart")
	return unit
}

func (p program) isRestarted() bool {
	key, _ := p.readSetting("reload|restart")
	return key == "restart"
}

var grantName = regexp.MustCompile(`\[grant\.(\w+)\]`)

// findFolder returns where the server has its files.
func (p program) findFolder() string { return grantsFolder + grantName.FindStringSubmatch(p.grant)[1] }

const (
	grantsFolder = "/var/lib/rolekey/grants/"
	current      = grantsFolder + "app" // the client's files

	// limit is the time limit for all waits. It is long enough for a busy machine.
	limit = 6 * time.Minute
)

// run runs a command, which may fail.
func run(ctx context.Context, m *machines.Machine, command string, input ...string) lab.Result {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r, err := m.Run(ctx, command, input...)
	if err != nil {
		return lab.Result{Code: -1, Stderr: err.Error()}
	}
	return r
}

func convertResult(r lab.Result) error {
	if r.Code != 0 {
		return fmt.Errorf("exit code %d: %s", r.Code, strings.TrimSpace(r.Stdout+r.Stderr))
	}
	return nil
}

// tryClient connects with the certificate in a folder of the client. For munge, it has the server
// decode a credential of the client's munged.
func (w *world) tryClient(ctx context.Context, p program, folder string) error {
	if !p.isSecret() {
		return convertResult(run(ctx, w.client, "cd "+folder+" && "+p.connect))
	}
	credential := run(ctx, w.client, "munge -n")
	if credential.Code != 0 {
		return convertResult(credential)
	}
	return convertResult(run(ctx, w.server, "unmunge", credential.Stdout))
}

// checkRenewed returns an error unless the running server uses the certificate or key of its grant.
func (w *world) checkRenewed(ctx context.Context, p program) error {
	if p.isSecret() {
		// A second munged with the grant's key must understand the first.
		return convertResult(run(ctx, w.server, `d=$(mktemp -d) && install -m 400 `+p.findFolder()+`/secret $d/key &&
			munged --force --key-file=$d/key --socket=$d/socket --pid-file=$d/pid --log-file=$d/log --seed-file=$d/seed &&
			trap 'kill $(cat $d/pid)' EXIT && munge -n | unmunge --socket=$d/socket`))
	}
	shown := run(ctx, w.client, "cd "+current+" && openssl s_client -cert cert.pem -key key.pem -connect node2.example.com:"+p.hello+" | openssl x509")
	if shown.Code != 0 {
		return convertResult(shown)
	}
	return convertResult(run(ctx, w.server, "cmp - "+p.findFolder()+"/cert.pem", shown.Stdout))
}

// copyClient keeps the client's present certificate, as a thief would. The copy follows ca.pem, so
// that only the server has a reason to refuse.
func (w *world) copyClient(t *testing.T, name string) (folder string) {
	t.Helper()
	folder = "/root/" + name
	w.client.Must(t, fmt.Sprintf("mkdir %[1]s && cp -p %[2]s/{cert,key}.pem %[1]s && ln -s %[2]s/ca.pem %[1]s", folder, current))
	return folder
}
