package leader

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/masterd/state/statetest"
	"rolekey/pki"
	"rolekey/rpc"
)

const year = 365 * 24 * time.Hour

// newDatedReign has three nodes, and a real CA and master's certificate of these ages.
func newDatedReign(t *testing.T, caAge, certAge time.Duration) *reign {
	t.Helper()
	lab := labOf(t, 2, 120)
	ca, err := pki.NewCA(lab.S.Cluster.UUID, "lab.test", lab.Now.Add(-caAge))
	if err != nil {
		t.Fatal(err)
	}
	r := newReign(t, lab)
	st := r.l.cfg.Raft.State()
	n := st.Node(statetest.ID(1))
	request := pki.Request{Kind: pki.KindCandidate, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: ca.Cert.PublicKey}
	if n.Certs.Candidate, err = ca.Issue(request, lab.Now.Add(-certAge)); err != nil {
		t.Fatal(err)
	}
	st.CA.Cert = ca.Cert.Raw
	return r
}

func TestRenewalDependsOnOtherClocks(t *testing.T) {
	const oldCA, oldCert = 18 * year, 7 * year / 2
	for name, c := range map[string]struct {
		ca, cert time.Duration
		others   []time.Duration // offsets of the nodes that answer
		queued   bool
	}{
		"nothing due":                {others: []time.Duration{0, 0}},
		"certificate, silence":       {ca: oldCert, cert: oldCert, queued: true},
		"certificate, one disputes":  {ca: oldCert, cert: oldCert, others: []time.Duration{-year}, queued: true},
		"certificate, most dispute":  {ca: oldCert, cert: oldCert, others: []time.Duration{-year, -year}},
		"CA, silence":                {ca: oldCA},
		"CA, most are a minute away": {ca: oldCA, others: []time.Duration{time.Minute, time.Minute}},
		"CA, most agree":             {ca: oldCA, others: []time.Duration{0, -year}, queued: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newDatedReign(t, c.ca, c.cert).l
			for i, offset := range append([]time.Duration{0}, c.others...) {
				l.push.contacts.noteAnswer(statetest.ID(i+1), rpc.MapAck{Enforced: true, Version: l.getPublishedMap().At()}, l.now(), 0)
				l.push.contacts.clocks.noteTime(statetest.ID(i+1), l.now().Add(offset), 0)
			}
			l.ensureCertificates(t.Context())
			if queued := !l.certs.queued.IsZero(); queued != c.queued {
				t.Errorf("%s: a renewal is queued: %t", name, queued)
			}
		})
	}
}
