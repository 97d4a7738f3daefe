package chaos

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/masterd/consensus"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
	"rolekey/tests/harness/vcluster"
)

// virtual is a cluster in virtual time.
type virtual struct {
	c       *vcluster.Cluster
	start   time.Time
	nodes   []Node
	backups int
	blocked map[[2]netip.Addr]int // how many faults block a direction
}

// Faults in virtual time. To its peers, a stopped node is like one that is cut off.
var virtualFaults = []FaultKind{Kill, Kill, Reboot, Cut, Cut, OneWay, Loss, Full, ReadOnly, Hung, Restore, Clock, KillNoded, blackout, slowSyncs}

// chooseOptions returns the cluster for a plan. The promise about slow disks needs raft's time limits of
// production, and a lease that outlasts an election.
func chooseOptions(p *Plan) vcluster.Options {
	o := vcluster.Options{Pool: p.Pool, SmallDisks: true}
	if p.hasSlowDisks() {
		o.Timing = consensus.DefaultTiming
		o.Lease = progressLimit
	}
	return o
}

func newVirtual(c *vcluster.Cluster) *virtual {
	v := &virtual{c: c, start: time.Now(), blocked: map[[2]netip.Addr]int{}}
	for _, n := range c.Nodes {
		v.nodes = append(v.nodes, virtualNode{n})
	}
	return v
}

func (v *virtual) Now() time.Duration    { return time.Since(v.start) }
func (v *virtual) Pause(d time.Duration) { time.Sleep(d) } // why-sleep: virtual time; the clients are to race with the daemons
func (v *virtual) Nodes() []Node         { return v.nodes }
func (v *virtual) Check() error          { return v.c.Check() }

func (v *virtual) Inflict(f Fault) func() {
	n := v.c.Nodes[f.Nodes[0]]
	switch f.Kind {
	case Cut:
		return v.cut(f, true)
	case OneWay:
		return v.cut(f, false)
	case slowSyncs:
		return n.SlowSyncs(time.Duration(f.Size * float64(time.Second)))
	case Loss:
		v.c.Net.SetLoss(f.Size/4, uint64(f.For)) // everywhere; the latest share counts
		return func() { v.c.Net.SetLoss(0, 0) }
	}
	if !n.Up() {
		return func() {}
	}
	switch f.Kind {
	case KillNoded:
		return n.StopNoded()
	case blackout:
		running := v.c.Up()
		v.c.CutPower(running...)
		for _, n := range running {
			n.Start()
		}
	case stopMasterd:
		return n.StopMasterd()
	case Kill:
		n.Crash()
		return func() { up(n) }
	case Reboot:
		n.Reboot()
	case Full:
		return n.Full()
	case ReadOnly, KeysReadOnly:
		return n.ReadOnly()
	case Hung:
		return n.Hangs()
	case Clock:
		by := time.Duration((f.Size - 0.5) * float64(2*time.Hour))
		n.StepClock(by)
		return func() { n.StepClock(-by) }
	}
	return func() {}
}

func up(n *vcluster.Node) {
	if !n.Up() {
		n.Start()
	}
}

// cut blocks the packets from a group of nodes to the others, and perhaps those back.
func (v *virtual) cut(f Fault, both bool) func() {
	var links [][2]netip.Addr
	for _, i := range f.Nodes {
		for j, n := range v.c.Nodes {
			if !slices.Contains(f.Nodes, j) {
				links = append(links, [2]netip.Addr{v.c.Nodes[i].Addr, n.Addr})
				if both {
					links = append(links, [2]netip.Addr{n.Addr, v.c.Nodes[i].Addr})
				}
			}
		}
	}
	for _, l := range links {
		v.blocked[l]++
		v.c.Net.Block(l[0], l[1])
	}
	return func() {
		for _, l := range links {
			if v.blocked[l]--; v.blocked[l] == 0 {
				v.c.Net.Unblock(l[0], l[1])
			}
		}
	}
}

func (v *virtual) Snapshot(node int) (restore func()) {
	n := v.c.Nodes[node]
	v.backups++
	backup := n.Backup(fmt.Sprintf("backup%d", v.backups))
	return func() {
		if n.Up() {
			n.Crash()
		}
		n.PutBack(backup)
		n.Start()
	}
}

func (v *virtual) Heal() {
	v.c.Heal()
	for _, n := range v.c.Nodes {
		up(n)
	}
}

// virtualNode is one node of it. There is no sshd: its files say whom it would let in.
type virtualNode struct{ *vcluster.Node }

func (n virtualNode) Machine() lab.Node {
	return lab.Node{Name: string(n.Name), Address: n.Addr.String(), Root: n.Paths().Root}
}

func (n virtualNode) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	return n.Host.Dial(ctx, to)
}

func (n virtualNode) Login(_ context.Context, at lab.Node, k *Key) bool {
	text, err := os.ReadFile(at.AuthorizedKeys())
	if err != nil {
		return false
	}
	for {
		key, _, options, rest, err := ssh.ParseAuthorizedKey(text)
		if err != nil { // only comments are left
			return false
		}
		text = rest
		if string(key.Marshal()) == string(k.Public.Blob) && !slices.ContainsFunc(options, expired) {
			return true
		}
	}
}

func expired(option string) bool {
	value, ok := strings.CutPrefix(option, "expiry-time=")
	end, err := time.Parse("20060102150405Z", strings.Trim(value, `"`))
	return ok && err == nil && !time.Now().Before(end)
}

// TestVirtual carries out plans in virtual time.
func TestVirtual(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestVirtual", 2, func(t *testing.T, seed uint64) (r *Run, err error) {
		p := NewPlan(seed, 30*time.Second, virtualFaults).addConditions()
		cryptotest.SetGlobalRandom(t, seed)
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(24 * time.Hour) // it begins with the year 2000, and maps have no earlier time
			c := vcluster.New(t, p.Nodes, chooseOptions(p))
			if r, err = Carry(t.Context(), p, newVirtual(c)); err != nil {
				t.Log(c.Log())
			}
		})
		return r, err
	})
}
