package noded

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/testing/memnet"
)

// isolate makes a host hold just the maps and beacons that the test delivers to it. Its
// gossip has a network of its own, and it reaches no other noded before allowCalls. Otherwise
// a node that is stale, or has become a candidate, pulls newer maps at any moment.
func (h *host) isolate() {
	alone := memnet.New()
	h.t.Cleanup(alone.Close)
	h.cfg.Gossip, h.cfg.Dial = alone.Host(h.addr()), h.dialNode
}

// allowCalls lets the host call the noded of others.
func (h *host) allowCalls() { h.mayCall.Store(true) }

func (h *host) dialNode(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	if to.Port() == cluster.DefaultPorts.Noded && !h.mayCall.Load() {
		return nil, syscall.EHOSTUNREACH
	}
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return d.DialContext(ctx, "tcp", to.String())
}

// editFiles changes SSH's files while noded neither reads nor writes them.
func (h *host) editFiles(edit func()) {
	release := h.member().ssh.Hold()
	defer release()
	edit()
}

// appendKeys adds text to authorized_keys.
func (h *host) appendKeys(text string) {
	h.t.Helper()
	h.editFiles(func() { write(h.t, h.cfg.SSH.AuthorizedKeys, []byte(h.authorizedKeys()+text)) })
}

// TestCandidatePullsItsDemotion: a candidate that could not fill its chain asks again, and so
// learns of its demotion from another node.
func TestCandidatePullsItsDemotion(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	id := second.member().id.Node
	w.mustPush(id)
	w.demote(id)
	w.mustPush(first.member().id.Node)
	if second.at() == w.at() {
		t.Fatal("an isolated node has learned of a map")
	}
	second.allowCalls()
	second.poll("masterd loses its certificate", func() bool { _, err := second.masterd.certificate(); return err != nil })
}
