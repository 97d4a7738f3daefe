package noded

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/monitor"
	"rolekey/noded/units"
	"rolekey/pki"
	"rolekey/pki/services"
	"rolekey/rpc"
)

// granting is what the master knows of grants: one authority, and the same for every node.
type granting struct {
	w    *world
	root *services.Root
	salt []byte

	mu      sync.Mutex
	revoked grants.Revocations
	items   []*grants.Item
	issues  uint64
}

const token = "hush-hush"

// grant makes the master give each node a certificate and a secret, from the next map on.
func (w *world) grant() *granting {
	w.t.Helper()
	root, err := services.NewRoot("ca", "dev.example", time.Now())
	w.check(err)
	g := &granting{w: w, root: root, salt: make([]byte, grants.SaltSize), revoked: grants.Revocations{Number: 1, Updated: time.Now().UTC().Truncate(time.Second), Serials: []grants.Serial{}}}
	g.items = []*grants.Item{
		(&grants.Item{Name: "app", Secret: "token", Value: grants.Commitment(g.salt, []byte(token))}).Sealed(),
		(&grants.Item{Name: "db", Reload: "db.service", Issuer: cluster.DigestOf(root.Cert.Raw), Certificate: &grants.Certificate{
			Authority: "ca", Use: []string{grants.UseServer}, Names: []string{grants.TemplateName}, Seconds: 3600 * 24,
		}}).Sealed(),
	}
	w.granting.Store(g)
	return g
}

func (g *granting) list(n *candmap.RosterNode) *grants.List {
	return &grants.List{Node: n.UUID, Incarnation: n.Incarnation, Name: n.Name, Addresses: n.Addresses, Items: g.items}
}

func (g *granting) trust() *grants.Trust {
	return &grants.Trust{Authorities: []grants.Authority{{Name: "ca", Roots: [][]byte{g.root.Cert.Raw}, Revoked: g.revoked}}}
}

// publish changes what the master grants, and publishes a map that says so.
func (g *granting) publish(change func()) {
	g.w.t.Helper()
	g.w.next(func(*candmap.Map) {
		g.mu.Lock()
		defer g.mu.Unlock()
		change()
		g.w.settings = &candmap.Settings{Name: "dev.example", Grants: g.trust().Digest()}
		for i := range g.w.nodes {
			g.w.nodes[i].Grants = g.list(&g.w.nodes[i]).Digest()
		}
	})
}

func (g *granting) serveGrants(_ context.Context, q *rpc.Request) (any, error) {
	var req rpc.GrantsRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	crl, err := g.root.CRL(g.revoked, time.Time{})
	if err != nil {
		return nil, err
	}
	reply := rpc.GrantsReply{List: *g.list(g.w.view.Load().Roster.Node(q.Grant.Node)), Trust: *g.trust(), CRLs: []rpc.GrantCRLs{{Lists: [][]byte{crl}}}}
	if !slices.Contains(req.Have, g.items[0].Value) {
		reply.Values = []rpc.GrantValue{{Salt: g.salt, Value: []byte(token)}}
	}
	return reply, nil
}

func (g *granting) serveCertificates(_ context.Context, q *rpc.Request) (any, error) {
	var req rpc.GrantCertsRequest
	if err := q.Decode(&req); err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.issues++
	n := g.w.view.Load().Roster.Node(q.Grant.Node)
	var reply rpc.GrantCertsReply
	for _, r := range req.Requests {
		csr, err := pki.ParseCSR(r.CSR)
		if err != nil {
			return nil, err
		}
		der, err := g.root.Issue(services.Request{
			Serial: grants.SerialOf(n.UUID, 1, g.issues, r.Grant), Name: n.Name, DNS: []string{string(n.Name)}, Use: []string{grants.UseServer}, Lifetime: 24 * time.Hour, PublicKey: csr.PublicKey,
		}, time.Now())
		if err != nil {
			return nil, err
		}
		reply.Certificates = append(reply.Certificates, der)
	}
	return reply, nil
}

// settled waits until a node's services have what the roster says.
func (w *world) settled(h *host, full bool) rpc.GrantsReport {
	w.t.Helper()
	v, id := w.view.Load(), h.member().id.Node
	req := rpc.GrantsSettleRequest{Full: full, WaitMS: patience.Milliseconds(), Trust: v.Roster.Settings().Grants, List: v.Roster.Node(id).Grants}
	var r rpc.GrantsReport
	if err := w.call(id, rpc.MethodGrantsSettle, "", req, &r); err != nil {
		w.t.Fatal(err)
	}
	if r.List != req.List || r.Trust != req.Trust {
		w.t.Fatalf("the files do not follow the map: %+v", r)
	}
	return r
}

func (h *host) granted(name string) string {
	return h.read(filepath.Join(h.cfg.Paths.GrantsDir(), name))
}

// reloading counts the reloads of a host's units.
func reloading(h *host) <-chan string {
	units := make(chan string, 100)
	h.cfg.ReloadUnit = func(_ context.Context, unit string) error { units <- unit; return nil }
	return units
}

// TestGrants follows a node through joining, a revocation, and the loss of all grants.
func TestGrants(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	g := w.grant()
	h := newHost(t)
	h.world = w
	units := reloading(h)
	h.masterd.start()
	h.up()
	if reply, err := h.join(w.token(h.name)); err != nil || reply.Lacks != "" {
		t.Fatalf("join: %+v, %v", reply, err)
	}
	g.publish(func() {})
	w.mustPush(first.member().id.Node)
	w.mustPush(h.member().id.Node)
	r := w.settled(h, true)
	if u := <-units; len(r.Grants) != 2 || r.Problem != "" || len(r.Units) > 0 || u != "db.service" || h.granted("app/secret") != token {
		t.Errorf("report %+v, unit %q, secret %q", r, u, h.granted("app/secret"))
	}
	block, _ := pem.Decode([]byte(h.granted("db/both.pem")))
	if cert, err := x509.ParseCertificate(block.Bytes); err != nil || cert.VerifyHostname(string(h.name)) != nil {
		t.Errorf("certificate: %v", err)
	}
	g.publish(func() { g.revoked.Number, g.revoked.Serials = 2, []grants.Serial{{0x40, 1}} })
	crl := h.granted("db/crl.pem")
	w.mustPush(h.member().id.Node)
	if w.settled(h, false); h.granted("db/crl.pem") == crl {
		t.Error("the list of revoked certificates is old")
	}
	h.up()
	w.hears(h)
	if again := w.settled(h, true); again.Grants[1].Serial != r.Grants[1].Serial {
		t.Error("a restart made another certificate")
	}
	g.publish(func() { g.items = nil })
	w.mustPush(h.member().id.Node)
	w.settled(h, false)
	if list, err := os.ReadDir(h.cfg.Paths.GrantsDir()); err != nil || len(list) > 0 {
		t.Errorf("left after the loss: %v, %v", list, err)
	}
}

// TestJoinWaitsForGrants: a new node has its grants when join returns, or says what it lacks. It
// loses them when it leaves.
func TestJoinWaitsForGrants(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	g := w.grant()
	g.publish(func() {})
	w.mustPush(first.member().id.Node)
	h := newHost(t)
	h.cfg.ReloadUnit = func(context.Context, string) error { return errors.New("it does not want to") }
	h.masterd.start()
	h.up()
	reply, err := h.join(w.token(h.name))
	if err != nil || strings.Contains(reply.Lacks, "\n") || !strings.Contains(reply.Lacks, "db.service does not use its new files yet: it does not want to") {
		t.Errorf("join: %+v, %v", reply, err)
	}
	if h.granted("app/secret") != token || h.granted("db/key.pem") == "" {
		t.Error("the grants are not there after the join")
	}
	if err := h.post(rpc.LocalLeave, rpc.LeaveRequest{Certain: true}, nil); err != nil {
		t.Fatal(err)
	}
	if list, err := os.ReadDir(h.cfg.Paths.GrantsDir()); err != nil && !errors.Is(err, fs.ErrNotExist) || len(list) > 0 {
		t.Errorf("left after leaving: %v, %v", list, err)
	}
}

// TestWithoutSystemd: a reload that this machine can never do is no fault of it.
func TestWithoutSystemd(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	w.grant().publish(func() {})
	w.mustPush(first.member().id.Node)
	h := newHost(t)
	h.cfg.ReloadUnit = func(context.Context, string) error { return units.ErrNoSystemd }
	h.masterd.start()
	h.up()
	if reply, err := h.join(w.token(h.name)); err != nil || reply.Lacks != "" {
		t.Errorf("join: %+v, %v", reply, err)
	}
	if r := h.member().grants.Report(); len(r.Units) != 1 || !r.Units[0].Manual {
		t.Errorf("units %+v", r.Units)
	}
	h.d.collect(func(d monitor.Desc, value float64, _ ...string) {
		if d == metricReloads && value != 0 {
			t.Errorf("%v units are late", value)
		}
	})
}

// slowDeletion is a node with grants, whose disk stops when the grant "app" is deleted.
type slowDeletion struct {
	*host
	grants  *granting
	reached chan struct{} // closed when the disk has stopped
	release func()
}

func newSlowDeletion(t *testing.T, w *world) *slowDeletion {
	h := newHost(t)
	h.world = w
	reloading(h)
	released := make(chan struct{})
	s := &slowDeletion{host: h, grants: w.grant(), reached: make(chan struct{}), release: sync.OnceFunc(func() { close(released) })}
	var stopped atomic.Bool
	h.masterd.start()
	h.upWith(func(step string) error {
		if step == "remove app" && !stopped.Swap(true) {
			close(s.reached)
			<-released
		}
		return nil
	})
	t.Cleanup(s.release)
	if _, err := h.join(w.token(h.name)); err != nil {
		t.Fatal(err)
	}
	s.grants.publish(func() {})
	w.mustPush(h.member().id.Node)
	w.settled(h, true)
	return s
}

func (s *slowDeletion) countGrants() int {
	list, err := os.ReadDir(s.cfg.Paths.GrantsDir())
	if err != nil {
		s.t.Fatal(err)
	}
	return len(list)
}

func TestG4DeletingGrantsDelaysNoRevocation(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	other := joined(t, w)
	w.promote(other, false)
	s := newSlowDeletion(t, w)
	id := s.member().id.Node
	public, _, _ := strings.Cut(other.read(other.cfg.Paths.SSHPublicKey()), " rolekey:")
	if !strings.Contains(s.authorizedKeys(), public) {
		t.Fatalf("the candidate's key is not there:\n%s", s.authorizedKeys())
	}
	s.grants.publish(func() { s.grants.items = nil })
	w.mustPush(id)
	<-s.reached
	w.demote(other.member().id.Node)
	if ack := w.mustPush(id); ack.Version != w.at() || strings.Contains(s.authorizedKeys(), public) {
		t.Errorf("acknowledged %v with these keys:\n%s", ack.Version, s.authorizedKeys())
	}
	s.release()
	if w.settled(s.host, false); s.countGrants() > 0 {
		t.Error("the node confirms the loss, and still has files")
	}
}

// The master does not wait for the grants of these nodes, so the acknowledgement stands for them.
func TestG4DepartingNodeAcknowledgesWithoutGrants(t *testing.T) {
	t.Parallel()
	for name, depart := range map[string]func(w *world, n int){
		"removed":       func(w *world, n int) { w.nodes = slices.Delete(w.nodes, n, n+1) },
		"admitted anew": func(w *world, n int) { w.nodes[n].Incarnation++ },
		"offline":       func(w *world, n int) { w.nodes[n].Flags.Offline, w.nodes[n].Grants = true, cluster.Digest{} },
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := founded(t)
			s := newSlowDeletion(t, w)
			m := s.reopenIdle()
			w.next(func(*candmap.Map) {
				depart(w, slices.IndexFunc(w.nodes, func(n candmap.RosterNode) bool { return n.UUID == m.id.Node }))
			})

			acks := make(chan candmap.Ack, 1)
			go func() { acks <- w.deliverTo(m) }()
			select {
			case ack := <-acks:
				t.Fatalf("got %+v, want no acknowledgement before the deletion", ack)
			case <-s.reached:
			}
			if len(acks) > 0 {
				t.Error("got an acknowledgement during the deletion, want none")
			}

			s.release()
			if ack := <-acks; !ack.Enforced || s.countGrants() > 0 {
				t.Errorf("got %d grants and %+v, want none and an enforced map", s.countGrants(), ack)
			}
		})
	}
}
