package health

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// wantOnly checks that the verdict has one finding with this code and level, or none at the level ok.
func (w *world) wantOnly(t *testing.T, level finding.Severity, code finding.Code) {
	t.Helper()
	count := 1
	if level == finding.OK {
		count = 0
	}

	v, _ := JudgeCluster(Assess(w.Facts))
	if v.Level != level || len(v.Findings) != count || len(v.Findings.SelectCode(code)) != count {
		t.Errorf("got %s with %+v, want %s with %d of %s", v.Level, v.Findings, level, count, code)
	}
}

func TestUnacceptedPortWarnsWithAnyReach(t *testing.T) {
	for _, reach := range []cluster.SSHReach{cluster.ReachNone, cluster.ReachCandidates} {
		w := newWorld(t)
		w.State.Params.SSHReach = reach
		n := w.State.Node(statetest.ID(1))

		n.PendingHostKeys = &state.PendingHostKeys{Keys: n.HostKeys, Port: 2222}
		w.wantOnly(t, finding.Warning, "new-host-keys")

		n.PendingHostKeys.Rejected = true
		w.wantOnly(t, finding.Warning, "wrong-host-keys")

		w.State.Params.SSHSetup = false
		w.wantOnly(t, finding.OK, "")
	}
}

func TestRAPICertificateExpires(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	for days, level := range map[int]finding.Severity{31: finding.OK, 29: finding.Warning, 6: finding.Error, -1: finding.Error} {
		w := newWorld(t)
		template := &x509.Certificate{NotAfter: w.Now.Add(time.Duration(days) * 24 * time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}

		w.State.RAPI.Cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		w.wantOnly(t, level, CodeRAPICertificate)

		w.addVerify(false, finding.Finding{Code: codeClusterCert, Severity: finding.Error, Remedies: AdviseRAPICertificate()})
		w.wantOnly(t, level, CodeRAPICertificate)
	}
}
