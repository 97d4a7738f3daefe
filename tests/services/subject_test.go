package services

import (
	"slices"
	"strings"
	"testing"
)

// identities adds a grant of trust and one with a subject to the usual ones.
const identities = `
[grant.roots]
to = ["tag:server"]
trust = "services"

[grant.kubelet]
to = ["tag:app"]
certificate = "services"
names = ["etcd.{name}", "{short_name}"]
common_name = "system:node:{short_name}"
organizations = ["system:nodes"]
`

// TestSubjectAndTrust: OpenSSL reads the subject, and the files of trust refuse the certificate as
// soon as the command that revokes it has returned.
func TestSubjectAndTrust(t *testing.T) {
	w := up(t)
	w.grants(lasting(30) + identities)
	cert := w.certificates(client, "kubelet", "cert.pem")[0]
	if !slices.Equal(cert.DNSNames, []string{"etcd." + w.FindNode(client).Name, client}) {
		t.Errorf("names %q", cert.DNSNames)
	}
	if got := w.sh(client, "openssl x509 -noout -subject -nameopt RFC2253 -in "+grantDir("kubelet")+"/cert.pem"); got != "subject=CN=system:node:"+client+",O=system:nodes\n" {
		t.Error(got)
	}
	inRoots := "cd " + grantDir("roots") + " && "
	if got := strings.Fields(w.sh(server, inRoots+"ls")); !slices.Equal(got, []string{"ca.pem", "crl.der", "crl.pem", "trust.p12"}) {
		t.Errorf("files of trust: %q", got)
	}
	w.write(server, "/root/kubelet.pem", w.sh(client, "cat "+grantDir("kubelet")+"/cert.pem"))
	const verify = "openssl verify -x509_strict -crl_check -CAfile ca.pem -CRLfile crl.pem /root/kubelet.pem 2>&1"
	w.sh(server, inRoots+verify)

	w.RunOnMaster("gnt-node", "remove-tags", client, "app")
	if got := w.sh(server, inRoots+"! "+verify); !strings.Contains(got, "certificate revoked") {
		t.Error(got)
	}
	if got := w.sh(server, inRoots+"openssl crl -inform DER -in crl.der -noout -text"); !strings.Contains(got, strings.ToUpper(cert.SerialNumber.Text(16))) {
		t.Errorf("crl.der lacks the certificate: %s", got)
	}
}

// TestLongSubjectIsRefused: the dry run names line and key.
func TestLongSubjectIsRefused(t *testing.T) {
	w := up(t)
	text := "[authority.services]\n[grant.x]\nto = ['all']\ncertificate = 'services'\ncommon_name = '" + strings.Repeat("x", 60) + "{name}'\n"
	r, err := w.Feed(w.Ctx, master, text, "gnt-cluster", "grants", "apply", "--dry-run", "-")
	w.Check(err)
	if r.Code != 1 || !strings.Contains(r.Stderr, ":5: grant.x.common_name: for node "+w.FindNode(master).Name+`, "xxx`) {
		t.Errorf("exit code %d: %s", r.Code, r.Stderr)
	}
}
