package identity

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// master issues certificates as the master's keyserver does.
type master struct {
	t     *testing.T
	ca    *pki.CA
	now   time.Time
	down  bool
	asked []string // the kinds of the requests
}

func newMaster(t *testing.T, now time.Time) *master {
	ca, err := pki.NewCA(ct.Cluster, "cluster.example.com", now)
	if err != nil {
		t.Fatal(err)
	}
	return &master{t: t, ca: ca, now: now}
}

func (m *master) issue(kind pki.Kind, csr []byte) []byte {
	m.t.Helper()
	req, err := pki.ParseCSR(csr)
	if err != nil {
		m.t.Fatal(err)
	}
	n := ct.RosterNode(1)
	der, err := m.ca.Issue(pki.Request{Kind: kind, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: req.PublicKey}, m.now)
	if err != nil {
		m.t.Fatal(err)
	}
	return der
}

func (m *master) ask(_ context.Context, r rpc.CertificateRequest) ([]byte, error) {
	m.asked = append(m.asked, r.Kind)
	switch {
	case m.down:
		return nil, errors.New("the master is down")
	case r.Kind == "":
		return nil, nil
	}
	return m.issue(pki.Kind(r.Kind), r.CSR), nil
}

// advanceToRenewal sets the clock to the time at which both certificates of a node are due.
func (m *master) advanceToRenewal(c *Certificates) {
	m.t.Helper()
	for _, p := range []*Pair{c.Server, c.Caller} { // each has a date of its own
		id, err := p.Identify()
		if err != nil {
			m.t.Fatal(err)
		}
		if due := id.RenewAt(); due.After(m.now) {
			m.now = due
		}
	}
}

// newNode creates the certificates of a node that has just joined.
func newNode(t *testing.T, m *master) *Certificates {
	t.Helper()
	at := paths.Layout{Root: t.TempDir()}
	dir := at.NodeDir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	server, caller, err := Prepare(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := Install(dir, m.issue(pki.KindServer, server.DER), m.issue(pki.KindIdentity, caller.DER)); err != nil {
		t.Fatal(err)
	}
	write(t, at.CACert(), pki.EncodeCert(m.ca.Cert.Raw))
	write(t, filepath.Join(dir, ContactFile), nil)
	n := ct.RosterNode(1)
	view := &candmap.View{Roster: ct.Roster(1)}
	c, err := Open(Config{
		Paths: at, Identity: Identity{Cluster: ct.Cluster, Node: n.UUID, Incarnation: n.Incarnation, Name: n.Name, Addresses: n.Addresses, Ports: n.Ports},
		View: func() *candmap.View { return view }, News: &task.Bell{}, Now: func() time.Time { return m.now },
		Log: zap.NewNop(), Audit: audit.New(audit.Config{Path: at.NodedAudit(), Daemon: "noded"}), Ask: m.ask,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func digests(t *testing.T, c *Certificates) (out []cluster.Digest) {
	t.Helper()
	for _, p := range []*Pair{c.Server, c.Caller} {
		id, err := p.Identify()
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, id.Digest)
	}
	return out
}

// TestRenewWhenDue: a new node reports that it has joined, and renews nothing before it
// is due. If the master is down, it keeps its certificates.
func TestRenewWhenDue(t *testing.T) {
	m := newMaster(t, ct.Epoch0)
	c := newNode(t, m)
	first := digests(t, c)
	m.down = true
	if _, err := c.renewDue(t.Context()); err == nil || !atomicfile.Exists(c.contactPath()) {
		t.Errorf("the first contact is done without a master: %v", err)
	}
	m.down, m.asked = false, nil
	next, err := c.renewDue(t.Context())
	if err != nil || next != renewPollInterval || len(m.asked) != 1 || m.asked[0] != "" {
		t.Errorf("next look in %s, asked for %q, %v", next, m.asked, err)
	}
	select {
	case <-c.Contacted():
	default:
		t.Error("the keyserver knows the node, and Contacted is open")
	}
	m.advanceToRenewal(c)
	m.asked = nil
	if _, err := c.renewDue(t.Context()); err != nil || len(m.asked) != 2 {
		t.Errorf("asked for %q, %v", m.asked, err)
	}
	for i, d := range digests(t, c) {
		if d == first[i] {
			t.Errorf("certificate %d was due and is still the old one", i)
		}
	}
	if text := c.Lapsed(); text != "" {
		t.Errorf("lapsed: %s", text)
	}
	m.now = m.now.AddDate(100, 0, 0)
	if c.Lapsed() == "" {
		t.Error("a certificate that ended long ago is not reported")
	}
}

// TestRenewWaitsForSavedAuthorities: after a restart, a node must trust the issuer of its own
// certificates. So it installs none of a new authority until ca.pem lists that authority.
func TestRenewWaitsForSavedAuthorities(t *testing.T) {
	m := newMaster(t, ct.Epoch0)
	c := newNode(t, m)
	first := digests(t, c)
	m.advanceToRenewal(c)
	former := m.ca
	m.ca = newMaster(t, m.now).ca
	both, err := pki.NewRoots(m.ca.Cert, former.Cert)
	if err != nil {
		t.Fatal(err)
	}

	// A directory in its place fails each write of the file, also for root.
	path := c.cfg.Paths.CACert()
	if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
		t.Fatal(err)
	}
	if c.trustedCAs.set(both) == nil {
		t.Fatal("ca.pem was saved over a directory")
	}
	if _, err := c.renewDue(t.Context()); err == nil || !slices.Equal(digests(t, c), first) {
		t.Fatalf("with unsaved authorities: certificates %v, error %v; want %v and an error", digests(t, c), err, first)
	}

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if _, err := c.renewDue(t.Context()); err != nil {
		t.Fatal(err)
	}
	if renewed := digests(t, c); renewed[0] == first[0] || renewed[1] == first[1] {
		t.Errorf("certificates %v, want both to differ from %v", renewed, first)
	}
	if saved, err := os.ReadFile(path); err != nil || !bytes.Equal(saved, both.Encode()) {
		t.Errorf("ca.pem does not list both authorities: %v\n%s", err, saved)
	}
}
