package sshfiles

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
)

// TestG4UnsavedRevocation: a node has enforced a map that its disk did not keep, and starts again. What that
// map revoked does not come back, and what it left stays.
func TestG4UnsavedRevocation(t *testing.T) {
	m := newMachine(t)
	authorize := func(f *Files, people string, trust Trust) string {
		t.Helper()
		v := withAdmins()
		for i, name := range strings.Fields(people) {
			v.Map.People = append(v.Map.People, ct.Person(name, i+1))
		}
		if err := f.Authorize(t.Context(), v, trust); err != nil {
			t.Fatal(err)
		}
		return m.read(m.keys)
	}
	authorize(m.Files, "alice bob", fresh())
	revoked := authorize(m.Files, "alice", fresh())
	again, stale := New(m.cfg), Trust{Last: time.Now()}
	if text := authorize(again, "alice bob", stale); strings.Contains(text, "bob") || !strings.Contains(text, "alice") || strings.Count(text, "\n") != strings.Count(revoked, "\n") {
		t.Errorf("after a start:\n%s", text)
	}
	if text := authorize(again, "alice bob", fresh()); !strings.Contains(text, "bob") {
		t.Errorf("when the node hears from the cluster:\n%s", text)
	}
	if text := authorize(again, "alice bob carol", stale); !strings.Contains(text, "carol") {
		t.Errorf("later, without news:\n%s", text)
	}
}

// TestG4UnreadableKeys: as long as a file with keys cannot be read, nobody loses access.
func TestG4UnreadableKeys(t *testing.T) {
	m := newMachine(t)
	v := withAdmins(ct.Person("alice", 1))
	m.write(filepath.Join(m.cfg.Paths.NodeDir(), placesFile), t.TempDir()+"\n") // a folder
	if err := New(m.cfg).Authorize(t.Context(), v, Trust{Last: time.Now()}); err != nil {
		t.Fatal(err)
	}
	if text := m.read(m.keys); !strings.Contains(text, "alice") {
		t.Errorf("alice is locked out:\n%s", text)
	}
}

// The map that the disk did not keep had given alice an end. After it, the older map gives her no line.
func TestG4UnsavedEndHasPassed(t *testing.T) {
	m := newMachine(t)
	alice, bob := ct.Person("alice", 1), ct.Person("bob", 2)
	older := withAdmins(alice, bob)
	alice.Until = time.Now().Add(time.Hour).UTC().Truncate(time.Second)
	m.must(m.Authorize(t.Context(), withAdmins(alice, bob), fresh()))
	for _, over := range []time.Duration{-time.Minute, time.Minute} {
		cfg := m.cfg
		cfg.Now = func() time.Time { return alice.Until.Add(over) }
		restarted := New(cfg)
		m.must(restarted.Authorize(t.Context(), older, Trust{Last: time.Now()}))
		lines, err := restarted.readLimits(m.keys)
		m.must(err)
		_, hasAlice := lines[alice.SSH[0].Fingerprint()]
		if _, hasBob := lines[bob.SSH[0].Fingerprint()]; hasAlice != (over < 0) || !hasBob {
			t.Errorf("%v after her end, alice has a line: %t; bob: %t", over, hasAlice, hasBob)
		}
	}
}
