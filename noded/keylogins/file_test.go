package keylogins

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/rpc"
)

func newStoringNode(t *testing.T) *node {
	return newNode(filepath.Join(t.TempDir(), "key-logins.jsonl"))
}

func (n *node) flush(t rapid.TB) {
	t.Helper()
	if err := n.Flush(); err != nil {
		t.Fatal(err)
	}
}

func (n *node) encodeState() string {
	text, _ := json.Marshal(n.data)
	return string(text)
}

func TestAppendedChangesRestoreTheState(t *testing.T) {
	steps := []string{"login", "login", "enforce", "acknowledge", "compare", "flush", "reboot", "forget"}
	rapid.Check(t, func(r *rapid.T) {
		n := newStoringNode(t)
		n.flush(r)
		for i, step := range rapid.SliceOfN(rapid.SampledFrom(steps), 1, 15).Draw(r, "steps") {
			switch e := n.makeEntry("a"); step {
			case "login":
				n.Add(e)
			case "enforce":
				n.NoteEnforced(makeVersion(uint64(i + 1)))
			case "acknowledge":
				if list := n.list(); len(list) > 0 {
					n.ListAfter(list[0].Position)
				}
			case "compare":
				n.NoteCompared(e.Mark())
			case "flush":
				n.flush(r)
			case "reboot":
				n.boot += "+"
				n.start()
			case "forget":
				n.ForgetEarlierBoots()
			}
		}

		n.Add(n.makeEntry("last"))
		n.flush(r)
		want := n.encodeState()
		if n.start(); n.encodeState() != want || !n.IsContinued() {
			r.Fatalf("after a crash the state is\n%s\nwant\n%s", n.encodeState(), want)
		}
	})
}

func TestLoginCostsOneShortLine(t *testing.T) {
	n := newStoringNode(t)
	for range rpc.MaxKeyLogins {
		n.Add(n.makeEntry("a"))
	}
	n.flush(t)
	before, _ := os.Stat(n.file)

	n.Add(n.makeEntry("a"))
	n.flush(t)
	after, _ := os.Stat(n.file)
	if grown := after.Size() - before.Size(); !os.SameFile(before, after) || grown > 1000 {
		t.Errorf("a login has replaced the file of a full queue, or has added %d bytes", grown)
	}

	// A crash interrupts the last line.
	if err := os.Truncate(n.file, after.Size()-10); err != nil {
		t.Fatal(err)
	}
	if n.start(); len(n.listKeys()) != rpc.MaxKeyLogins {
		t.Errorf("got %d logins with a key, want all earlier ones", len(n.listKeys()))
	}
}

func TestPreviousReleaseContinuesAfterTheLastLogin(t *testing.T) {
	n := newStoringNode(t)
	e := n.makeEntry("a")
	n.Add(e)
	n.stop()

	var d document
	if _, err := atomicfile.ReadFormat(n.configure().RollbackFile, 1, &d); err != nil {
		t.Fatal(err)
	}
	if d.Read.At != e.Monotonic || fmt.Sprint(d.Read.PIDs) != "[1]" || len(d.Logins) != 1 {
		t.Errorf("release 0.10.0 reads %+v", d)
	}

	// That release adds a login, and the clock is then set forward.
	d.Read.Time = booted.AddDate(-10, 0, 0)
	d.Logins = append(d.Logins, rpc.KeyLogin{Boot: n.boot, At: time.Second, Key: "b"})
	if err := atomicfile.WriteJSON(n.configure().RollbackFile, d); err != nil {
		t.Fatal(err)
	}

	n.start()
	n.Add(e)
	start := n.FindStart()
	if n.IsContinued() || n.listKeys() != "ab" || start.At != e.Monotonic || !start.Time.Equal(d.Read.Time) {
		t.Errorf("got the keys %q and the start %+v, want ab and %+v", n.listKeys(), start, d.Read)
	}
}

func TestLoginOfAnEarlierBootIsDatedByThatBoot(t *testing.T) {
	n := newStoringNode(t)
	n.NoteEnforced(makeVersion(7))
	n.stop()
	e := n.makeEntry("a")

	n.boot = "second"
	n.now = time.Minute
	n.origin = booted.Add(24 * time.Hour)
	n.start()
	n.NoteEnforced(makeVersion(8))
	n.Add(e)

	l := n.list()[0]
	if l.Boot != "first" || l.Enforced != makeVersion(7) || l.Overlap != nil || l.Estimate.Sub(e.Time).Abs() > time.Millisecond {
		t.Errorf("got %+v, want the first boot, map 7, and the estimate %v", l, e.Time)
	}
}

func TestLoginsSurviveALeave(t *testing.T) {
	for name, want := range map[string]string{"same cluster": "a", "another cluster": ""} {
		n := newStoringNode(t)
		n.Add(n.makeEntry("a"))
		n.stop()

		cfg := n.configure()
		if err := Keep(cfg); err != nil {
			t.Fatal(err)
		}
		if n.start(); n.listKeys() != "a" {
			t.Errorf("got the keys %q after an interrupted leave, want a", n.listKeys())
		}

		_, _ = os.Remove(cfg.File), os.Remove(cfg.RollbackFile)
		outside := n.makeEntry("outside")
		n.now += time.Second
		if want == "" {
			n.cluster = cluster.NewUUID()
		}

		n.start()
		n.Add(outside)
		n.flush(t)
		if n.start(); n.listKeys() != want || atomicfile.Exists(cfg.KeptFile) {
			t.Errorf("%s: got the keys %q, want %q, and no kept file", name, n.listKeys(), want)
		}
	}
}

func TestLateLoginOutlastsARepeatedAcknowledgement(t *testing.T) {
	n := newNode("")
	missed := n.makeEntry("late")
	n.Add(n.makeEntry("a"))
	done := n.list()[0].Position
	n.ListAfter(done)

	n.Add(missed)
	if n.ListAfter(done); n.listKeys() != "late" {
		t.Errorf("got the keys %q, want the login that the master has not seen", n.listKeys())
	}
	if n.ListAfter(n.list()[0].Position); n.listKeys() != "" {
		t.Errorf("got the keys %q after the last acknowledgement", n.listKeys())
	}
}

func TestUnreadableFingerprintIsQueued(t *testing.T) {
	n := newNode("")
	if n.Add(n.makeEntry("")); len(n.list()) != 1 {
		t.Errorf("got %+v, want one login without a key", n.list())
	}
}

func TestManyAddressesHideNoKey(t *testing.T) {
	const flood = rpc.MaxKeyLogins + 50
	n := newNode("")
	n.Add(n.makeEntry("revoked"))
	for i := range flood {
		e := n.makeEntry("busy")
		e.From = netip.MustParseAddrPort(fmt.Sprintf("[2001:db8::%x]:22", i))
		n.Add(e)
	}

	got := map[string]int{}
	for _, l := range n.list() {
		got[l.Key] += 1 + int(l.Omitted)
	}
	if len(got) != 2 || got["revoked"] != 1 || got["busy"] != flood || !n.IsFilling() {
		t.Errorf("the queue counts %v, want 1 and %d logins, and none without a key", got, flood)
	}
}

// A key may be revoked for only one of its addresses.
func TestFullQueueKeepsARareAddress(t *testing.T) {
	n := newNode("")
	rare := netip.MustParseAddrPort("198.51.100.1:22")
	for i := range 2 * rpc.MaxKeyLogins {
		e := n.makeEntry("a")
		if i == 1 {
			e.From = rare
		}
		n.Add(e)
	}

	if l := n.list()[1]; l.From != rare.Addr() || l.Omitted != 0 {
		t.Errorf("the second login is %+v, want the one from %v", l, rare.Addr())
	}
}
