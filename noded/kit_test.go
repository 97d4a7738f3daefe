package noded

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/noded/sshd"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/tests/harness/memnet"
	"rolekey/tests/harness/waittest"
)

// patience is how long a test waits for what must happen. It is below the lease of the maps.
const patience = 90 * time.Second

// stall is the longest pause of the machine that noded must not take for a fault.
const stall = 10 * time.Second

func TestMain(m *testing.M) {
	slack.Set(stall)
	atomicfile.Observer = reportSync
	os.Exit(m.Run())
}

// host is one machine: a root of its own, an address of its own, and a masterd
// that the test plays.
type host struct {
	t       *testing.T
	name    cluster.Name
	cfg     Config
	masterd *fakeMasterd
	local   *rpc.LocalClient
	world   *world      // nil: its master does not call it after a restart
	mayCall atomic.Bool // see isolate

	d    *Daemon
	stop func() // ends the daemon and waits; harmless twice
}

var hosts atomic.Uint32

// newHost makes a machine whose daemons do not run yet.
func newHost(t *testing.T) *host {
	t.Helper()
	n := hosts.Add(1)
	// Addresses are unique in a cluster, and ports are not shared with other
	// test processes of this machine.
	addr := netip.AddrFrom4([4]byte{127, byte(50 + os.Getpid()%200), byte(os.Getpid() / 200 % 250), byte(n)})
	h := &host{t: t, name: cluster.Name(fmt.Sprintf("node%d.example", n)), stop: func() {}}
	root := t.TempDir()
	h.cfg = Config{
		Paths: paths.Layout{Root: root}, Addresses: []netip.Addr{addr}, Log: zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel)),
		SSH: sshd.Overrides{
			AuthorizedKeys: filepath.Join(root, "root/.ssh/authorized_keys"), KnownHosts: filepath.Join(root, "root/.ssh/known_hosts"),
			HostKeys: []string{filepath.Join(root, "host.pub")}, SSHD: filepath.Join(root, "sshd"),
		},
	}
	for _, dir := range []string{"root", "run/rolekey", "etc/ssh"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	write(t, h.cfg.SSH.HostKeys[0], ssh.MarshalAuthorizedKey(newSSHKey(t).PublicKey()))
	script := "#!/bin/sh\necho 'OpenSSH_9.2p1 Debian-2, OpenSSL 3.0.9' >&2\nexit 1\n"
	sshdtest.WriteScript(t, h.cfg.SSH.SSHD, script)
	h.local = rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) {
		return paths.DialUnix(ctx, h.cfg.Paths.NodedSock())
	})
	t.Cleanup(h.local.Close)
	h.masterd = newFakeMasterd(h)
	h.isolate()
	return h
}

func newSSHKey(t *testing.T) ssh.Signer {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return signer
}

// up starts noded.
func (h *host) up() {
	h.t.Helper()
	h.upWith(nil)
}

// upWith starts a noded that fails where crash says so.
func (h *host) upWith(crash func(step string) error) {
	h.t.Helper()
	h.stop()
	if h.world != nil {
		h.world.reconnect()
	}
	d, err := New(h.cfg)
	if err != nil {
		h.t.Fatal(err)
	}
	d.crash = crash
	h.d = d
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- d.Run(ctx, func() { close(ready) }) }()
	h.stop = func() {
		cancel()
		if err := <-ended; err != nil {
			h.t.Errorf("noded of %s: %v", h.name, err)
		}
		h.stop = func() {}
	}
	h.t.Cleanup(func() { h.stop() })
	select {
	case <-ready:
	case err := <-ended:
		h.t.Fatalf("noded of %s: %v", h.name, err)
	}
}

func (h *host) addr() netip.Addr { return h.cfg.Addresses[0] }

// member is the running member, which must be there.
func (h *host) member() *running {
	h.t.Helper()
	m := h.d.runningMember()
	if m == nil {
		h.t.Fatalf("%s serves no cluster: %v", h.name, h.d.problem)
	}
	return m
}

func (h *host) at() cluster.Version { return h.member().keeper.View().At() }

func (h *host) post(path string, req, resp any) error {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), patience)
	defer cancel()
	return h.local.Do(ctx, http.MethodPost, path, req, resp)
}

func (h *host) init(r rpc.InitRequest) (rpc.InitReply, error) {
	h.t.Helper()
	var reply rpc.InitReply
	err := h.post(rpc.LocalInit, r, &reply)
	return reply, err
}

func (h *host) join(token string) (rpc.JoinReply, error) {
	h.t.Helper()
	var reply rpc.JoinReply
	err := h.post(rpc.LocalJoin, rpc.JoinRequest{Token: token}, &reply)
	return reply, err
}

func (h *host) status() rpc.LocalStatusReply {
	h.t.Helper()
	var s rpc.LocalStatusReply
	if err := h.local.Do(h.t.Context(), http.MethodGet, rpc.LocalStatus, nil, &s); err != nil {
		h.t.Fatal(err)
	}
	return s
}

// read returns the content of a file; "" if there is none.
func (h *host) read(path string) string {
	h.t.Helper()
	b, err := atomicfile.ReadSmall(path)
	if err != nil {
		h.t.Fatal(err)
	}
	return string(b)
}

func (h *host) authorizedKeys() string { return h.read(h.cfg.SSH.AuthorizedKeys) }

func initRequest(h *host) rpc.InitRequest {
	return rpc.InitRequest{Cluster: "dev.example", Node: h.name, NoRecoveryKey: true, SSHSetup: true}
}

// founded is a cluster of one node, whose master the test plays.
func founded(t *testing.T) (*world, *host) {
	t.Helper()
	h := newHost(t)
	return foundedOn(t, h), h
}

func foundedOn(t *testing.T, h *host) *world {
	t.Helper()
	h.masterd.start()
	h.up()
	if _, err := h.init(initRequest(h)); err != nil {
		t.Fatal(err)
	}
	w := h.masterd.world
	w.serve()
	h.world = w
	return w
}

// joined adds a node to the cluster.
func joined(t *testing.T, w *world) *host {
	t.Helper()
	h := newHost(t)
	h.world = w
	h.masterd.start()
	h.up()
	if _, err := h.join(w.token(h.name)); err != nil {
		t.Fatal(err)
	}
	return h
}

// write replaces a file atomically, because noded may read it at any time.
func write(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".test", b, 0o600), os.Rename(path+".test", path)); err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, what string, err error, want cluster.Code) {
	t.Helper()
	if got := cluster.CodeOf(err); got != want {
		t.Errorf("%s: code %q (%v), want %q", what, got, err, want)
	}
}

// await waits until news of a member make a condition true.
func await(t *testing.T, m *running, what string, ok func() bool) {
	t.Helper()
	waittest.Wait{Limit: patience, Changed: m.news.Wait}.UntilTrue(t, what, ok)
}

func mustVerify(t *testing.T, env candmap.Envelope) *candmap.Verified {
	t.Helper()
	v, err := candmap.Genesis(env, env.Hash())
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func exists(path string) bool { return atomicfile.Exists(path) }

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
