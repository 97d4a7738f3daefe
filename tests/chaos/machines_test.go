package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"rolekey/internal/paths"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/harness/checkout"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

//testsum:long these tests start real daemons

func TestMain(m *testing.M) {
	lab.Main(nil)
	os.Exit(m.Run())
}

// machines is a cluster whose nodes have a network, a disk and an sshd of their own.
type machines struct {
	*lab.Cluster
	t     *testing.T
	ctx   context.Context
	start time.Time
	nodes []Node
}

var machineFaults = []FaultKind{Kill, Kill, Stop, Stop, Cut, OneWay, Loss, Full, ReadOnly, Hung, Restore, KillNoded}

func newMachines(t *testing.T, c *lab.Cluster) (*machines, error) {
	ctx := t.Context()
	m := &machines{Cluster: c, t: t, ctx: ctx, start: time.Now()}
	list, err := c.Nodes(ctx)
	if err != nil {
		return nil, err
	}
	g, _ := errgroup.WithContext(ctx)
	for _, n := range list {
		m.nodes = append(m.nodes, machineNode{n, m})
		g.Go(func() error { return m.offline(n.Name, makeDisk) })
	}
	return m, g.Wait()
}

func (m *machines) Now() time.Duration { return time.Since(m.start) }
func (m *machines) Nodes() []Node      { return m.nodes }

func (m *machines) Pause(d time.Duration) { _ = task.Pause(m.ctx, d, nil) }

// sh runs a script on a node.
func (m *machines) sh(node, script string) error {
	r, err := m.Exec(m.ctx, node, "sh", "-c", script)
	if err == nil && r.Code != 0 {
		err = fmt.Errorf("%s on %s: %s", script, node, r.Stderr)
	}
	return err
}

func (m *machines) names() (list []string) {
	for i := range m.nodes {
		list = append(list, m.name(i))
	}
	return list
}

func (m *machines) name(i int) string { return m.nodes[i].Machine().Name }

// Inflict implements World.
func (m *machines) Inflict(f Fault) func() {
	n := m.name(f.Nodes[0])
	begin, end := func() error { return nil }, func() error { return nil }
	switch f.Kind {
	case Kill:
		begin = func() error { return m.Kill(m.ctx, n, lab.All) }
		end = func() error { return m.Start(m.ctx, n) }
	case KillNoded:
		begin = func() error { return m.Kill(m.ctx, n, lab.Noded) }
		end = func() error { return m.Start(m.ctx, n) }
	case stopMasterd:
		begin = func() error { return m.Kill(m.ctx, n, lab.Masterd) }
		end = func() error { return m.Start(m.ctx, n) }
	case slowSyncs:
		return m.delaySyncs(f)
	case Reboot:
		begin = func() error { return m.offline(n, "rm -f /run/rolekey/lock.key") }
	case KeysReadOnly:
		begin = func() error { return m.sh(n, "mount --bind -o ro /root/.ssh /root/.ssh") }
		end = func() error { return m.sh(n, "umount -l /root/.ssh") }
	case Stop:
		begin = func() error { return m.Signal(m.ctx, n, lab.All, syscall.SIGSTOP) }
		end = func() error { return m.Signal(m.ctx, n, lab.All, syscall.SIGCONT) }
	case Cut, OneWay:
		begin = func() error { return m.cut(f, "replace") }
		end = func() error { return m.cut(f, "del") }
	case Loss:
		begin = func() error { return m.sh(n, fmt.Sprintf(losePackets, 1+f.Size*30)) }
		end = func() error { return m.sh(n, "nft delete table inet loss") }
	case Full:
		begin = func() error { return m.sh(n, "cat /dev/zero >/var/lib/rolekey/fill 2>/dev/null; true") }
		end = func() error { return m.sh(n, "rm -f /var/lib/rolekey/fill") }
	case ReadOnly:
		begin = func() error { return m.sh(n, failDisk) }
		end = func() error { return m.offline(n, mendDisk) }
	case Hung:
		begin = func() error { return m.hang(f.Nodes[0], f.For) }
	}
	if begin() != nil {
		return nil
	}
	return func() { _ = end() } // Heal sees to what is left
}

// losePackets drops some of the packets that a node receives.
const losePackets = "nft 'add table inet loss; delete table inet loss; table inet loss { chain in { type filter hook input priority 0; iifname eth0 numgen random mod 100 < %.0f drop; }; }'"

// cut changes the routes on the nodes of one side, or on both sides, so that packets are lost.
func (m *machines) cut(f Fault, verb string) error {
	inside := map[int]bool{}
	for _, i := range f.Nodes {
		inside[i] = true
	}
	var errs []error
	for i, from := range m.nodes {
		if f.Kind == OneWay && !inside[i] {
			continue
		}
		var script strings.Builder
		for j, to := range m.nodes {
			if inside[i] != inside[j] {
				for _, a := range to.Machine().Addresses {
					fmt.Fprintf(&script, "ip route %s %s dev pit0; ", verb, a)
				}
			}
		}
		errs = append(errs, m.sh(from.Machine().Name, script.String()+"true"))
	}
	return errors.Join(errs...)
}

// Heal implements World.
func (m *machines) Heal() {
	var all sync.WaitGroup
	for i := range m.nodes {
		all.Go(func() {
			m.healNode(i)
			_ = m.sh(m.name(i), "ip route flush dev pit0; ip -6 route flush dev pit0")
		})
	}
	all.Wait()
}

// healNode implements nodeHealer. Check tells what it could not mend.
func (m *machines) healNode(node int) {
	n := m.name(node)
	_ = m.Signal(m.ctx, n, lab.All, syscall.SIGCONT)
	_ = m.sh(n, "rm -f /var/lib/rolekey/fill; nft delete table inet loss")
	_ = m.mended(n)
	_ = m.Start(m.ctx, n)
}

// Check implements World: there is one master, and all nodes confirmed its map.
func (m *machines) Check() error {
	_ = m.Start(m.ctx, m.names()...) // as systemd does when a daemon has ended
	errs := []error{errors.New("no master answers")}
	for _, n := range m.nodes {
		var info wire.Info
		var now wire.Map
		for path, out := range map[string]any{"/2/info": &info, "/2/map": &now} {
			if no := call(m.ctx, n, request{verb: http.MethodGet, path: path, id: rpc.NewRequestID(), out: out}); no != nil {
				errs = append(errs, fmt.Errorf("%s: %w", n.Short(), no))
			}
		}
		if !info.Rolekey.Ready {
			continue
		}
		for _, o := range now.Nodes {
			if o.Hash != now.Hash.String() || !o.Fresh || !o.Reachable {
				return fmt.Errorf("%s does not follow the map: %+v", o.Name, o)
			}
		}
		return nil
	}
	return errors.Join(errs...)
}

// machineNode is one of the machines.
type machineNode struct {
	lab.Node
	m *machines
}

// Machine implements Node. By this path the test sees what the node has mounted.
func (n machineNode) Machine() lab.Node {
	at := n.Node
	at.Root = fmt.Sprintf("/proc/%d/root", n.Init)
	return at
}

func (n machineNode) DialMasterd(ctx context.Context) (net.Conn, error) {
	return paths.DialUnix(ctx, paths.Layout{Root: n.Machine().Root}.MasterdSock())
}

func (n machineNode) DialNoded(ctx context.Context) (net.Conn, error) {
	return paths.DialUnix(ctx, paths.Layout{Root: n.Machine().Root}.NodedSock())
}

func (n machineNode) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	return n.Node.Dial(ctx, new(net.Dialer), to.String())
}

// Login implements Node. A login counts even if noded ends it a moment later, because a command may
// be faster.
func (n machineNode) Login(ctx context.Context, at lab.Node, k *Key) bool {
	ctx, cancel := context.WithTimeout(ctx, loginLimit)
	defer cancel()
	c, err := n.m.dialSSH(ctx, at, k)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// startMachines starts a cluster, which ends with the test.
func startMachines(t *testing.T, cfg lab.Config) *machines {
	suite.Require(t, suite.Slow)
	checkout.RequireSSHD(t)
	cfg.Isolation, cfg.MapLease = lab.IsolationNetns, 6*time.Second
	c, err := lab.Up(t.Context(), cfg)
	if errors.Is(err, lab.ErrNeedsRoot) || errors.Is(err, lab.ErrNoNamespaces) {
		t.Skipf("needs nodes with namespaces of their own: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	m, err := newMachines(t, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.printLogs(t) })
	return m
}

// TestMachines carries out plans on machines.
func TestMachines(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestMachines", 1, func(t *testing.T, seed uint64) (*Run, error) {
		p := NewPlan(seed, 15*time.Second, machineFaults)
		p.Nodes, p.Rest = 4, 300*time.Millisecond
		return Carry(t.Context(), p.addConditions(), startMachines(t, lab.Config{Nodes: p.Nodes, CandidatePoolSize: p.Pool}))
	})
}

// printLogs shows the ends of all logs if the test has failed.
func (m *machines) printLogs(t *testing.T) {
	if !t.Failed() {
		return
	}
	for _, n := range m.nodes {
		for _, d := range []string{lab.Noded, lab.Masterd} {
			text, err := os.ReadFile(n.Machine().Log(d))
			lines := strings.Split(string(text), "\n")
			lines = slices.DeleteFunc(lines, func(l string) bool { return strings.Contains(l, `"level":"debug"`) })
			t.Logf("%s %s %v\n%s", n.Short(), d, err, strings.Join(lines[max(0, len(lines)-150):], "\n"))
		}
	}
}
