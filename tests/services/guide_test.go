package services

import (
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/example"
	debian "rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

// TestNginxGuide follows the walk-through of docs/grants.rst as printed, on Debian 13 with the
// package. Then nginx must present a renewed certificate, and its failed reloads must be reported.
func TestNginxGuide(t *testing.T) {
	suite.Require(t, suite.Systems)
	actions := example.ListActions(t, "../../docs/grants.rst", "Give nginx a certificate")
	set := debian.Debian13.With("curl", "nginx").Start(t, "node1", "node2", "node3")
	at := map[string]*debian.Machine{}
	for _, m := range set.Machines {
		at[m.Name] = m
		m.Install(t, debian.Deb(t))
	}
	scenario.FoundCluster(t, set)
	for _, a := range actions {
		followAction(t, at[a.Where], a)
	}

	certificate := grantDir("web") + "/cert.pem"
	at["node2"].Must(t, "cp "+certificate+" before.pem")
	at["node1"].Must(t, "gnt-cluster grants renew web")
	at["node2"].Must(t, "! cmp before.pem "+certificate)
	at["node2"].Await(t, "openssl s_client -connect 127.0.0.1:443 </dev/null | openssl x509 | cmp - <(openssl x509 <"+certificate+")")
	at["node3"].Must(t, "curl -sS --fail --cacert "+grantDir("web-ca")+"/ca.pem https://192.0.2.12/")
	at["node1"].MustWhenIdle(t, "gnt-cluster grants status && gnt-cluster verify")

	checkFailedReload(t, at["node1"], at["node2"])
	checkLossWhileRunning(t, at["node1"], at["node2"])

	at["node1"].Must(t, "gnt-node add-tags node2.example.com web")
	at["node1"].Await(t, "gnt-cluster grants status")
	at["node2"].Must(t, "systemctl start nginx")
	for _, a := range example.ListActions(t, "../../docs/grants.rst", "Revocation") {
		followAction(t, at[a.Where], a)
	}
}

// checkFailedReload renews the certificate while nginx has a typo in its configuration.
func checkFailedReload(t *testing.T, master, server *debian.Machine) {
	server.Must(t, "echo 'typo on;' >/etc/nginx/conf.d/typo.conf")
	master.Must(t, "! gnt-cluster grants renew web")
	master.WantAgreement(t, agreement.Failure{Code: "service-problem", Text: "nginx.service on node2"})

	server.Must(t, "rm /etc/nginx/conf.d/typo.conf")
	master.Await(t, "gnt-cluster grants status")
}

// checkLossWhileRunning takes the grant from a running nginx, and follows the advice.
func checkLossWhileRunning(t *testing.T, master, server *debian.Machine) {
	const remedy = "systemctl stop nginx.service"
	for _, command := range []string{
		"gnt-node remove-tags node2.example.com web", "gnt-cluster grants apply /root/grants.toml", "gnt-cluster verify",
	} {
		output := master.Must(t, "! "+command+" 2>&1")
		t.Logf("# %s\n%s", command, output)
		advisesWaiting := strings.Contains(output, "keeps trying") || strings.Contains(output, "until it works")
		if advisesWaiting || !strings.Contains(output, "files of grant web are gone") || !strings.Contains(output, remedy) {
			t.Errorf("%s: want the cause and %q, and no advice to wait", command, remedy)
		}
	}
	master.WantAgreement(t, agreement.Failure{Code: "grant-lost", Node: "node2"})

	server.Must(t, remedy)
	master.Must(t, "gnt-cluster grants status")
	master.MustWhenIdle(t, "gnt-cluster verify")
}

// varying matches what differs between two runs: times, and the width of columns.
var varying = regexp.MustCompile(`[+-]?\b\d[\d:TZ-]*| `)

// followAction installs a file, or runs a command that must print the lines that the page shows.
func followAction(t *testing.T, m *debian.Machine, a example.Action) {
	t.Helper()
	if a.Path != "" {
		m.Write(t, a.Path, a.Text, 0o644)
		return
	}
	if a.Repeat {
		m.Await(t, a.Command)
	}
	output := m.Must(t, a.Command+" 2>&1")
	t.Logf("%s# %s\n%s", a.Where, a.Command, output)
	for line := range strings.Lines(a.Output) {
		if !strings.Contains(varying.ReplaceAllString(output, ""), varying.ReplaceAllString(line, "")) {
			t.Errorf("%s does not print %q", a.Command, line)
		}
	}
}
