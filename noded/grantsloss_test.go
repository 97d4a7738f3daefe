package noded

import (
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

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
		"removed": func(w *world, n int) { w.nodes = slices.Delete(w.nodes, n, n+1) },
		"offline": func(w *world, n int) { w.nodes[n].Flags.Offline, w.nodes[n].Grants = true, cluster.Digest{} },
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := founded(t)
			s := newSlowDeletion(t, w)
			id := s.member().id.Node
			w.next(func(*candmap.Map) {
				depart(w, slices.IndexFunc(w.nodes, func(n candmap.RosterNode) bool { return n.UUID == id }))
			})
			delivery := rpc.MapDelivery{Maps: slices.Clone(w.chain), Docs: w.docs()}
			go func() { <-s.reached; s.release() }()
			if _, err := s.member().feed.Deliver(t.Context(), &delivery); err != nil || s.countGrants() > 0 {
				t.Errorf("%d grants are left, %v", s.countGrants(), err)
			}
		})
	}
}
