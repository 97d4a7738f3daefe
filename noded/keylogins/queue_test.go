package keylogins

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"go.uber.org/zap"
	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/noded/system"
	"rolekey/rpc"
	_ "rolekey/tests/harness/seeded"
)

var booted = time.Date(2027, 1, 6, 0, 0, 0, 0, time.UTC)

// node is a queue with clocks that the test sets.
type node struct {
	*Queue
	file, boot string
	now        time.Duration
	origin     time.Time
	cluster    cluster.UUID
	pid        int
}

func newNode(file string) *node {
	n := &node{file: file, boot: "first", now: time.Hour, origin: booted}
	n.start()
	return n
}

func (n *node) start() {
	n.Queue = Open(n.configure(), n.now)
}

func (n *node) configure() Config {
	return Config{
		File:         n.file,
		RollbackFile: n.file + ".old",
		KeptFile:     n.file + ".kept",
		Cluster:      n.cluster,
		Boot:         n.boot,
		Log:          zap.NewNop(),
		Now:          func() time.Duration { return n.now },
		Origin:       func() time.Time { return n.origin },
	}
}

// stop ends noded in order.
func (n *node) stop() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.Run(ctx)
}

// makeEntry returns the journal's entry for a login one second later.
func (n *node) makeEntry(key string) system.Login {
	n.now += time.Second
	n.pid++
	from := netip.AddrPortFrom(netip.MustParseAddr("192.0.2.77"), uint16(n.pid))
	return system.Login{PID: n.pid, Monotonic: n.now, Time: booted.Add(n.now), From: from, Method: "publickey", Key: key, Boot: n.boot}
}

func (n *node) list() []rpc.KeyLogin { return n.ListAfter(remaining.Position{}).Logins }

func (n *node) listKeys() (keys string) {
	for _, l := range n.list() {
		keys += l.Key
	}
	return keys
}

func makeVersion(v uint64) cluster.Version { return cluster.Version{Epoch: 1, Version: v} }

func TestEachLoginIsKeptOnceUntilItIsAcknowledged(t *testing.T) {
	n := newNode(filepath.Join(t.TempDir(), "key-logins.jsonl"))
	a, b := n.makeEntry("a"), n.makeEntry("b")
	c := b
	c.Key = "c"
	c.PID = 99

	n.Add(system.Login{Boot: n.boot, Method: "publickey", PID: 98, Monotonic: time.Minute, Key: "before the first start"})
	for _, e := range []system.Login{a, b, a, b} {
		n.Add(e)
	}
	n.stop()
	n.start()
	for _, e := range []system.Login{a, b, c} {
		n.Add(e)
	}
	n.Add(system.Login{Boot: n.boot, Method: "password", Monotonic: n.now + time.Second})
	if got := n.listKeys(); got != "abc" {
		t.Fatalf("got the keys %q after a restart, want abc", got)
	}

	n.stop()
	n.boot = "second"
	n.now = time.Minute
	n.start()
	n.Add(system.Login{Boot: n.boot, Method: "publickey", PID: 1, Monotonic: time.Second, Key: "d"})
	all := n.list()
	for i, want := range []string{"bcd", "cd", "d", ""} {
		n.ListAfter(all[i].Position)
		if got := n.listKeys(); got != want {
			t.Errorf("got the keys %q after a reboot and %d acknowledged logins, want %q", got, i+1, want)
		}
	}
}

func TestLoginWhileNodedWasStopped(t *testing.T) {
	n := newNode(filepath.Join(t.TempDir(), "key-logins.jsonl"))
	n.NoteEnforced(makeVersion(7))
	n.stop()
	e := n.makeEntry("a")

	// The machine is paused for a day, which the next beacon reveals.
	n.now += time.Second
	n.origin = booted.Add(24 * time.Hour)
	n.start()
	n.NoteEnforced(makeVersion(8))
	if !n.ListAfter(remaining.Position{}).IsBehind || !n.HasNews() {
		t.Error("the queue claims to be complete before it has read the journal")
	}

	go func() { n.Add(e); n.SetBehind(false) }()
	n.AwaitJournal(t.Context())
	l := n.list()[0]
	if l.Enforced != makeVersion(7) || l.Overlap != nil || l.Estimate.Sub(e.Time).Abs() > time.Millisecond {
		t.Errorf("got %+v, want map 7, no overlap, and the estimate %v", l, e.Time)
	}

	if n.ListAfter(l.Position); n.HasNews() {
		t.Error("an empty and complete queue has news")
	}
	if n.SetBehind(true); !n.HasNews() {
		t.Error("the queue claims to be complete although journalctl has ended")
	}
}

func TestOldMapAfterARestartKeepsTheEstimate(t *testing.T) {
	for back, want := range map[time.Duration]time.Duration{7 * time.Second: 0, time.Hour: time.Hour} {
		n := newNode(filepath.Join(t.TempDir(), "key-logins.jsonl"))
		n.stop()
		n.origin = booted.Add(-back)
		n.start()

		e := n.makeEntry("a")
		n.Add(e)
		if got := e.Time.Sub(n.list()[0].Estimate).Round(time.Second); got != want {
			t.Errorf("the origin moves back by %v, and the estimate by %v, want %v", back, got, want)
		}
	}
}

// The journal may deliver an entry before or after noded has enforced the next map.
func TestOverlapDoesNotDependOnTheJournalsDelay(t *testing.T) {
	for name, c := range map[string]struct {
		steps    []string
		enforced cluster.Version
		want     *rpc.Overlap
	}{
		"no map follows":     {[]string{"login"}, makeVersion(1), nil},
		"closed by itself":   {[]string{"login", "enforce"}, makeVersion(1), &rpc.Overlap{Delay: time.Second}},
		"ended":              {[]string{"login", "sweep", "sweep", "enforce"}, makeVersion(1), &rpc.Overlap{Delay: time.Second, WasOpen: true}},
		"logged after sweep": {[]string{"sweep", "enforce", "login"}, cluster.Version{}, &rpc.Overlap{WasOpen: true}},
		"after the map":      {[]string{"enforce", "login"}, makeVersion(2), nil},
	} {
		for _, isLate := range []bool{false, true} {
			n := newNode("")
			n.NoteEnforced(makeVersion(1))
			e := n.makeEntry("a")
			for _, step := range c.steps {
				n.now += time.Second
				switch step {
				case "login":
					e.Monotonic = n.now
					if !isLate {
						n.Add(e)
					}
				case "sweep":
					n.NoteOpen([]netip.AddrPort{e.From})
				case "enforce":
					n.NoteEnforced(makeVersion(2))
				}
			}
			n.Add(e)

			l := n.list()[0]
			if l.Overlap != nil {
				l.Overlap.Delay = l.Overlap.Delay.Round(time.Millisecond)
			}
			if l.Enforced != c.enforced || !reflect.DeepEqual(l.Overlap, c.want) {
				t.Errorf("%s (late: %t): got %v and %+v, want %v and %+v", name, isLate, l.Enforced, l.Overlap, c.enforced, c.want)
			}
		}
	}
}

func TestFloodHidesNoKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := newNode("")
		want := map[string]int{}
		for i, count := range rapid.SliceOfN(rapid.SampledFrom([]int{1, 2, 3, 200}), 1, 6).Draw(t, "series") {
			key := fmt.Sprint(i % 4)
			want[key] += count
			for range count {
				n.Add(n.makeEntry(key))
			}
		}

		got := map[string]int{}
		for _, l := range n.list() {
			got[l.Key] += 1 + int(l.Omitted)
		}
		if !reflect.DeepEqual(got, want) || len(n.list()) > rpc.MaxKeyLogins {
			t.Fatalf("%d logins count %v, want %v", len(n.list()), got, want)
		}
	})
}

func TestLostLoginsLeaveOneWithoutAKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key-logins.jsonl")
	n := newNode(file)
	for i := range rpc.MaxKeyLogins + 5 {
		n.Add(n.makeEntry(fmt.Sprintf("SHA256:%043d", i)))
	}
	n.stop()
	n.start()
	if list := n.list(); len(list) != rpc.MaxKeyLogins || list[0].Key != "" || list[1].Key == "" {
		t.Errorf("a full queue has %d logins, and begins with %+v", len(list), list[:2])
	}

	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.start()
	if list := n.list(); len(list) != rpc.MaxKeyLogins || list[len(list)-1].Key != "" {
		t.Errorf("a damaged file gives %d logins, want those of its copy, and then one without a key", len(list))
	}

	if err := os.Remove(n.configure().RollbackFile); err != nil {
		t.Fatal(err)
	}
	n.start()
	if list := n.list(); len(list) != 1 || list[0].Key != "" {
		t.Errorf("a damaged file without a copy gives %+v", list)
	}
}
