package sshfiles

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

func (m *machine) denyBob() {
	m.FilterPeople(func(list []sshkeys.Person) []sshkeys.Person {
		return slices.DeleteFunc(slices.Clone(list), func(p sshkeys.Person) bool { return p.Name == "bob" })
	})
}

// followUnheard applies a stored map without news from the cluster.
func (m *machine) followUnheard(people ...candmap.Person) {
	m.t.Helper()
	m.must(m.Authorize(m.t.Context(), withAdmins(people...), Trust{Last: time.Now().Add(time.Hour)}))
}

// TestG4UndoAfterARestart: the stored map has bob without limits. The end of his denial restores the line
// that the newest enforced map would give him, which the disk may not have kept.
func TestG4UndoAfterARestart(t *testing.T) {
	limited := bob
	limited.From, limited.Until = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, candmap.Stamp(time.Now().Add(3*time.Hour))
	for name, newest := range map[string][]candmap.Person{"unchanged": {alice, bob}, "limited": {alice, limited}, "removed": {alice}} {
		for _, deniedFirst := range []bool{false, true} {
			m, now := newMachine(t), time.Now()
			m.cfg.Now = func() time.Time { return now }
			m.restart("")
			m.follow(newest...)
			want := m.read(m.keys)
			if deniedFirst {
				m.denyBob()
				m.follow(alice, bob)
				m.follow(newest...)
			}
			for range 2 {
				m.restart("")
				m.denyBob()
				m.followUnheard(alice, bob)
				m.wantPeople(m.keys, "alice")
			}
			m.FilterPeople(nil)
			m.followUnheard(alice, bob)
			people := func(text string) []sshkeys.PersonLine {
				return sshkeys.Owner{Cluster: m.cfg.Cluster}.ListPersonLines([]byte(text), nil)
			}
			same := func(a, b sshkeys.PersonLine) bool {
				return a.Key.Equal(b.Key) && a.From == b.From && a.Until.Equal(b.Until)
			}
			if got := m.read(m.keys); !slices.EqualFunc(people(got), people(want), same) || isRegular(m.locateWithheld(m.keys)) {
				t.Errorf("%s, denied first: %t: the note is left, or the file has\n%s\nwant\n%s", name, deniedFirst, got, want)
			}
		}
	}
}

// TestG4NoteThatCannotBeWritten: then it is deleted, and the key waits for the cluster.
func TestG4NoteThatCannotBeWritten(t *testing.T) {
	m, limited := newMachine(t), bob
	limited.From = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	m.denyBob()
	m.follow(alice, bob)
	if note := m.read(m.locateWithheld(m.keys)); strings.Contains(note, keyLine(bob.SSH[0])) {
		t.Errorf("the note has the key: %s", note)
	}
	m.must(os.MkdirAll(atomicfile.TempName(m.locateWithheld(m.keys))+"/full", 0o700))
	m.follow(alice, limited)
	m.restart("")
	m.followUnheard(alice, bob)
	m.wantPeople(m.keys, "alice")
}

func TestNarrowKey(t *testing.T) {
	parse := func(text string) (list []netip.Prefix) {
		for _, word := range strings.Fields(text) {
			list = append(list, netip.MustParsePrefix(word))
		}
		return list
	}
	for _, c := range [][3]string{
		{"10.0.0.0/8", "", "10.0.0.0/8"},
		{"10.0.0.0/8", "10.0.0.0/8", "10.0.0.0/8"},
		{"10.0.0.0/8 192.0.2.1/32", "10.1.0.0/16 192.0.2.0/24", "10.1.0.0/16 192.0.2.1/32"},
		{"10.0.0.0/8", "192.0.2.0/24", ""},
	} {
		got, ok := limits{From: parse(c[1])}.narrowKey(sshkeys.Person{From: parse(c[0])}, bob.SSH[0])
		if !slices.Equal(got.From, parse(c[2])) || ok != (c[2] != "") {
			t.Errorf("%q: %v, %t", c, got.From, ok)
		}
	}
}
