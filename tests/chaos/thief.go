package chaos

import (
	"bytes"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/sshkeys"
	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// thief copies the keys of candidates, people and services, and tries them on all nodes, for as long
// as the run lasts.
type thief struct {
	*Run
	dice  *rand.Rand
	loot  []booty
	seen  map[string]bool
	calls sync.WaitGroup
}

// booty is one copied credential.
type booty struct {
	id      string
	client  *tls.Certificate  // for RPC
	ssh     *Key              // for SSH
	service *x509.Certificate // for services
}

// step copies from one node, and tries a credential on another one.
func (t *thief) step(ctx context.Context) {
	if t.dice == nil {
		t.dice, t.seen = t.plan.dice(actorThief), map[string]bool{}
	}
	t.rob(pick(t.dice, t.world.Nodes()))
	t.people()
	for range 4 {
		if len(t.loot) > 0 {
			// What was copied lately is still good, or has just been revoked.
			from := max(0, len(t.loot)-12)
			t.try(ctx, t.loot[from+t.dice.IntN(len(t.loot)-from)], pick(t.dice, t.world.Nodes()))
		}
	}
}

func (t *thief) wait() { t.calls.Wait() }

func (t *thief) add(b booty, register, value string) {
	if !t.seen[b.id] {
		t.seen[b.id] = true
		t.loot = append(t.loot, b)
		c := judge.Credential{ID: b.id, Key: register, Value: value, Taken: t.world.Now()}
		if b.ssh != nil {
			c.Fingerprint = b.ssh.computeFingerprint()
		}
		t.record.credential(c)
	}
}

// rob copies what lies on a node. While keys are written, some are missing or do not fit.
func (t *thief) rob(n Node) {
	m := n.Machine()
	if l, err := kit.Steal(m); err == nil && l.Candidate != nil && fits(l.Candidate) {
		t.add(booty{id: "certificate " + cluster.DigestOf(l.Candidate.Certificate[0]).Short(), client: l.Candidate}, "role/"+n.Short(), judge.Candidate)
	}
	if k := t.sshKey(n); k != nil {
		t.add(booty{id: k.ID, ssh: k}, k.Key, judge.Candidate)
	}
	if cert, err := certificate(grantFile(n, grantTag, "cert.pem")); err == nil {
		t.add(booty{id: "service " + cluster.DigestOf(cert.Raw).Short(), service: cert}, "grant/"+n.Short(), grantTag)
	}
}

// sshKey returns the SSH key of a node, if it has one.
func (r *Run) sshKey(n Node) *Key {
	at := paths.Layout{Root: n.Machine().Root}
	line, err := os.ReadFile(at.SSHPublicKey())
	if err != nil {
		return nil
	}
	public, err := sshkeys.ParsePublicLine(line)
	if err != nil {
		return nil
	}
	private, err := os.ReadFile(at.SSHKey())
	if err != nil {
		return nil
	}
	return r.keys.found("role/"+n.Short(), public, private)
}

// people copies the keys of administrators that have worked.
func (t *thief) people() {
	t.record.mu.Lock()
	var ids []string
	for _, o := range t.record.history.Ops {
		if o.Answer == judge.Done && o.Value != "" && strings.HasPrefix(o.Key, "person/") {
			ids = append(ids, o.Value)
		}
	}
	t.record.mu.Unlock()
	for _, id := range ids {
		if k := t.keys.named(id); k != nil && !t.seen[id] {
			t.add(booty{id: id, ssh: k}, k.Key, id)
		}
	}
}

// try uses a credential on a node.
func (t *thief) try(ctx context.Context, b booty, n Node) {
	c := judge.Call{Credential: b.id, Node: n.Short(), Begin: t.world.Now()}
	if b.service != nil {
		c.Way, c.Accepted = judge.Service, serves(n, b.service, time.Now()) == nil
		t.record.call(c)
		return
	}
	at := n.Machine()
	t.calls.Go(func() {
		if b.ssh != nil {
			c.Way, c.Accepted = judge.SSH, n.Login(ctx, at, b.ssh)
		} else {
			c.Way, c.Accepted = judge.RPC, calls(ctx, n, at, b.client)
		}
		c.End = t.world.Now()
		t.record.call(c)
	})
}

// calls reports whether noded serves a call that only candidates may make.
func calls(ctx context.Context, n Node, at lab.Node, cert *tls.Certificate) bool {
	to := netip.AddrPortFrom(netip.MustParseAddr(at.Address), cluster.DefaultPorts.Noded)
	a, err := kit.Caller{Cert: cert, Through: n.Dial}.Call(ctx, to, http.MethodGet, "/v1/state", nil, nil)
	return err == nil && a.OK()
}

// serves returns nil if a service on the node that follows the grants' files accepts a certificate.
func serves(n Node, cert *x509.Certificate, now time.Time) error {
	roots, revoked, err := trusted(n)
	if err != nil {
		return err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(roots)
	if _, err := cert.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		return err
	}
	for block, rest := pem.Decode(revoked); block != nil; block, rest = pem.Decode(rest) {
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return err
		}
		for _, e := range list.RevokedCertificateEntries {
			if e.SerialNumber.Cmp(cert.SerialNumber) == 0 {
				return errors.New("revoked")
			}
		}
	}
	return nil
}

// trusted reads both files of a service as it finds them after a reload: made for the same map.
func trusted(n Node) (roots, revoked []byte, err error) {
	for {
		roots, err = os.ReadFile(grantFile(n, "web", "ca.pem"))
		if err != nil {
			return nil, nil, err
		}
		if revoked, err = os.ReadFile(grantFile(n, "web", "crl.pem")); err != nil {
			return nil, nil, err
		}
		if again, err := os.ReadFile(grantFile(n, "web", "ca.pem")); err != nil || bytes.Equal(again, roots) {
			return roots, revoked, err
		}
	}
}

func grantFile(n Node, grant, file string) string {
	return filepath.Join(paths.Layout{Root: n.Machine().Root}.GrantsDir(), grant, file)
}

func certificate(path string) (*x509.Certificate, error) {
	list, err := certificates(path)
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// certificates reads a file with at least one certificate.
func certificates(path string) (list []*x509.Certificate, err error) {
	text, err := os.ReadFile(path)
	for block, rest := pem.Decode(text); err == nil && block != nil; block, rest = pem.Decode(rest) {
		var cert *x509.Certificate
		cert, err = x509.ParseCertificate(block.Bytes)
		list = append(list, cert)
	}
	if err == nil && len(list) == 0 {
		err = errors.New("no certificate in " + path)
	}
	return list, err
}

// fits reports whether certificate and key belong together.
func fits(c *tls.Certificate) bool {
	signer, ok := c.PrivateKey.(crypto.Signer)
	if !ok {
		return false
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.Leaf.PublicKey)
}
