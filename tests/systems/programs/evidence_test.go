package programs

import (
	"context"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// silentClients are the programs that open no file when they are reloaded.
var silentClients = []program{
	{name: "Docker", hello: "2376", connect: curl + ":2376/_ping"},
	{name: "Postfix", hello: "25 -starttls smtp", connect: "curl -sS --ssl-reqd -X NOOP --cert cert.pem --key key.pem --cacert ca.pem smtp://node2.example.com"},
}

// TestEvidence runs Docker, Postfix and slapd with the units of Debian 13. The parts build on each other.
func TestEvidence(t *testing.T) {
	suite.Require(t, suite.Systems)
	w := startWorld(t, machines.Debian13.With("curl", "docker.io", "ldap-utils", "openssl", "postfix", "slapd"), silentClients)
	for _, part := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"recipes", w.followSilentRecipes},
		{"renewal and revocation", w.renewAndRevoke},
		{"idle Postfix", w.rotateWhileIdle},
		{"busy Postfix", w.rotateWhileBusy},
		{"Docker with reload", w.reloadDocker},
		{"start limit", w.exceedStartLimit},
		{"slapd with a standby", w.demoteOnlyServer},
	} {
		if !t.Run(part.name, part.run) {
			return
		}
	}
}

func (w *world) followSilentRecipes(t *testing.T) {
	// A container has no right to the kernel's networks and overlays.
	w.server.Write(t, "/etc/docker/daemon.json", `{"iptables": false, "ip6tables": false, "ip-forward": false, "bridge": "none", "storage-driver": "vfs"}`, 0o644)
	w.server.Must(t, `systemctl stop docker docker.socket && systemctl reset-failed`)
	w.master.Must(t, "gnt-node add-tags node2.example.com docker mail && gnt-node add-tags node3.example.com app")
	w.applyGrants(t, 0, clientGrant+w.programs[0].grant+w.programs[1].grant)
	for _, p := range w.programs {
		for _, f := range p.files {
			writeFile(t, w.server, f)
		}
		runSteps(t, p, "node2", w.server)
	}
	// A connection right after the start would count as a part of it.
	w.server.Await(t, "[ $(ps -o etimes= -C master) -gt 4 ]")
	w.awaitServers(t)
	w.master.MustWhenIdle(t, "gnt-cluster grants status && gnt-cluster verify")
}

func (w *world) renewAndRevoke(t *testing.T) {
	revoked := w.copyClient(t, "revoked")
	w.wantExit(t, 0, "gnt-node remove-tags node3.example.com app && gnt-node add-tags node3.example.com app")
	for _, p := range w.programs {
		w.server.Must(t, "cp "+p.findFolder()+"/cert.pem before.pem")
		wantWords(t, w.wantExit(t, 0, "gnt-cluster grants renew "+strings.TrimPrefix(p.findFolder(), grantsFolder)), p.findUnit())
		w.server.Must(t, "! cmp "+p.findFolder()+"/cert.pem before.pem")
		w.awaitServers(t)
		compareCell(t, p.name+" follows a renewal", p.renewal, func(ctx context.Context) error { return w.checkRenewed(ctx, p) })
		compareCell(t, p.name+" follows a revocation", p.revocation, w.askRefused(t, p, revoked))
	}
}

func (w *world) rotateWhileIdle(t *testing.T) {
	former, root := w.copyClient(t, "idle"), w.readRoots(t)
	wantWords(t, w.wantExit(t, 0, renew), "unconfirmed", "postfix.service")
	wantWords(t, w.wantExit(t, 0, "gnt-cluster grants status"), "postfix.service is unconfirmed")
	w.checkRotated(t, root[0], former)
}

// rotateWhileBusy follows the last rotation at once, so Docker restarts more often than its unit allows.
func (w *world) rotateWhileBusy(t *testing.T) {
	former, root := w.copyClient(t, "busy"), w.readRoots(t)
	defer w.startVisitors(t)()
	wantWords(t, w.wantExit(t, 0, renew), "unconfirmed", "postfix.service") // its opens confirm nothing
	w.checkRotated(t, root[0], former)
}

// reloadDocker: dockerd takes the signal, and keeps its files.
func (w *world) reloadDocker(t *testing.T) {
	good, former, root := w.grants, w.copyClient(t, "held"), w.readRoots(t)
	w.applyGrants(t, 0, replaceOnce(t, good, `restart = "docker`, `reload = "docker`))
	w.server.Must(t, "systemctl restart docker")
	defer w.startVisitors(t)()
	w.wantExit(t, 0, "gnt-cluster grants renew docker")
	wantWords(t, w.wantExit(t, 3, renew), "docker.service", "checks its clients against an earlier ca.pem")
	w.master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: "docker.service"})
	for _, command := range []string{"gnt-cluster grants status", "gnt-cluster verify"} {
		wantWords(t, w.wantExit(t, 1, command), "presents an earlier certificate", "not done so for its reload")
	}
	w.client.Must(t, "cmp "+former+"/cert.pem "+current+"/cert.pem")
	w.applyGrants(t, 0, good)
	w.checkRotated(t, root[0], former)
}

func (w *world) exceedStartLimit(t *testing.T) {
	const remedy = "systemctl reset-failed docker.service && systemctl start docker.service"
	w.server.Must(t, "while systemctl restart docker; do :; done")
	wantWords(t, w.wantExit(t, 1, "gnt-cluster grants status"), "start limit", remedy)
	w.master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: "docker.service"})
	w.server.Must(t, remedy)
	w.awaitServers(t)
}

const ldapGrants = `[authority.ldap]
renew = 'automatic'
[grant.ldap]
to = ['tag:ldap']
certificate = 'ldap'
group = 'openldap'
restart = 'slapd.service'
[grant.app]
to = ['tag:app']
certificate = 'ldap'
`

const ldapSettings = `dn: cn=config
replace: olcTLSCertificateKeyFile
olcTLSCertificateKeyFile: /var/lib/rolekey/grants/ldap/key.pem
-
replace: olcTLSCertificateFile
olcTLSCertificateFile: /var/lib/rolekey/grants/ldap/cert.pem
-
replace: olcTLSCACertificateFile
olcTLSCACertificateFile: /var/lib/rolekey/grants/ldap/ca.pem
-
replace: olcTLSVerifyClient
olcTLSVerifyClient: demand
`

// demoteOnlyServer: slapd runs on node2, and is a stopped standby on node3. In the end it fails for want
// of its files.
func (w *world) demoteOnlyServer(t *testing.T) {
	ldap := program{name: "slapd", hello: "389", row: row{rotation: yes}, recipe: recipe{grant: strings.ReplaceAll(ldapGrants, "'", `"`)}}
	ldap.connect = "LDAPTLS_CACERT=ca.pem LDAPTLS_CERT=cert.pem LDAPTLS_KEY=key.pem ldapwhoami -x -ZZ -H ldap://node2.example.com"
	w.programs = []program{ldap}
	w.client.Must(t, "systemctl stop slapd")
	w.master.Must(t, "gnt-node add-tags node2.example.com ldap && gnt-node add-tags node3.example.com ldap")
	w.applyGrants(t, 0, ldapGrants)
	w.server.Must(t, "ldapmodify -Q -Y EXTERNAL -H ldapi:/// && systemctl restart slapd", ldapSettings)
	w.awaitServers(t)

	former, root, stop := w.copyClient(t, "standby"), w.readRoots(t), w.startVisitors(t)
	defer stop()
	w.wantExit(t, 0, "gnt-node demote node2.example.com")
	w.checkRotated(t, root[0], former)
	stop()
	w.master.Must(t, "! journalctl -u rolekey-masterd | grep 'without some services'")

	w.server.Await(t, "[ $(ps -o etimes= -C slapd) -gt 10 ]") // or it would count as having died of its restart
	w.wantExit(t, 0, "gnt-node remove-tags node2.example.com ldap")
	w.server.Must(t, "! systemctl restart slapd")
	wantWords(t, w.wantExit(t, 0, "gnt-node add-tags node2.example.com ldap"), "slapd.service has failed", "systemctl start slapd.service")
	for _, command := range []string{"gnt-cluster grants status", "gnt-cluster verify"} {
		wantWords(t, w.wantExit(t, 1, command), "slapd.service has failed")
	}
}
