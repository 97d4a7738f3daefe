package sshfiles

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// withAdmins returns a view whose map lists these people.
func withAdmins(people ...candmap.Person) *candmap.View {
	m := ct.Map(1, 2)
	ct.SetPeople(m, people...)
	return &candmap.View{Map: ct.Verified(m, 1, 2), Roster: ct.Roster(1, 2)}
}

// TestG4PeopleLease: people keep their access while no news arrive, until the lease ends.
func TestG4PeopleLease(t *testing.T) {
	v := withAdmins(ct.Person("alice", 1))
	lease, now := v.Map.PeopleLease(), ct.Epoch0.Add(365*24*time.Hour)
	for name, c := range map[string]struct {
		until time.Time
		trust Trust
		want  time.Time
	}{
		"first":                     {time.Time{}, Trust{true, now}, now.Add(lease)},
		"fresh, most is left":       {now.Add(lease / 100 * 91), Trust{true, now}, now.Add(lease / 100 * 91)},
		"fresh, a tenth is over":    {now.Add(lease / 100 * 89), Trust{true, now}, now.Add(lease)},
		"stale for days":            {now.Add(lease / 2), Trust{false, now.Add(-lease / 2)}, now.Add(lease / 2)},
		"stale after a restart":     {time.Time{}, Trust{false, now.Add(-lease / 2)}, now.Add(lease / 2)},
		"stale for longer than it":  {time.Time{}, Trust{false, now.Add(-2 * lease)}, now.Add(-lease)},
		"fresh, lease was shorter":  {now.Add(time.Hour), Trust{true, now}, now.Add(lease)},
		"fresh, lease was longer":   {now.Add(2 * lease), Trust{true, now}, now.Add(lease)},
		"stale, nothing is renewed": {now.Add(time.Minute), Trust{false, now}, now.Add(time.Minute)},
	} {
		if got := peopleLease(v.Map.Map, c.until, now, c.trust); !got.Equal(c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// TestG4AdmittedPeople: a person's time ends with the lease, or before.
func TestG4AdmittedPeople(t *testing.T) {
	now := ct.Epoch0
	for _, c := range []struct{ until, lease, want time.Duration }{
		{0, time.Hour, time.Hour},
		{time.Minute, time.Hour, time.Minute},
		{2 * time.Hour, time.Hour, time.Hour},
		{-time.Second, time.Hour, 0},
		{time.Hour, -time.Second, 0},
		{0, 0, 0},
	} {
		p := ct.Person("alice", 1)
		if c.until != 0 {
			p.Until = now.Add(c.until)
		}
		got := listAdmitted(withAdmins(p).Map.People, now.Add(c.lease), now, now)
		if len(got) != map[bool]int{true: 1}[c.want > 0] || len(got) > 0 && !got[0].Until.Equal(now.Add(c.want)) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

// TestPeopleInTheFile: the lines of people follow the map, and come and go with it.
func TestPeopleInTheFile(t *testing.T) {
	m := newMachine(t)
	now := candmap.Stamp(time.Now())
	m.Files.cfg.Now = func() time.Time { return now }
	alice, bob := ct.Person("alice", 1), ct.Person("bob", 2)
	alice.Until, bob.From = now.Add(48*time.Hour), []netip.Prefix{netip.MustParsePrefix("192.0.2.7/32")}
	authorize := func(v *candmap.View, t Trust) string {
		m.t.Helper()
		if err := m.Authorize(m.t.Context(), v, t); err != nil {
			m.t.Fatal(err)
		}
		return m.read(m.keys)
	}
	v := withAdmins(alice, bob)
	first := authorize(v, fresh())
	for _, want := range []string{
		"\nexpiry-time=\"" + alice.Until.UTC().Format("20060102150405Z") + "\" " + keyLine(alice.SSH[0]) + " rolekey:person:alice\n",
		"\nfrom=\"192.0.2.7\",expiry-time=\"" + now.Add(v.Map.PeopleLease()).UTC().Format("20060102150405Z") + "\" " + keyLine(bob.SSH[0]) + " rolekey:person:bob\n",
	} {
		if !strings.Contains(first, want) {
			t.Errorf("no %q in\n%s", want, first)
		}
	}
	var s rpc.NodeState
	m.State(t.Context(), v, &s)
	if len(s.People) != 2 || len(s.Authorized) != 2 || !s.PeopleUntil.Equal(m.PeopleUntil()) || slices.ContainsFunc(s.Authorized, alice.SSH[0].Equal) {
		t.Errorf("state %+v", s)
	}

	now = now.Add(time.Hour)
	if authorize(v, fresh()) != first {
		t.Error("the file is written without need")
	}
	stale := Trust{Fresh: false, Last: now}
	now = now.Add(48 * time.Hour)
	if text := authorize(v, stale); strings.Contains(text, "alice") || !strings.Contains(text, "bob") {
		t.Errorf("after alice's time, without news:\n%s", text)
	}
	now = now.Add(30 * 24 * time.Hour)
	if text := authorize(v, stale); strings.Contains(text, "person") {
		t.Errorf("after the lease:\n%s", text)
	}
	if text := authorize(v, Trust{Fresh: true, Last: now}); strings.Contains(text, "alice") || !strings.Contains(text, "bob") {
		t.Errorf("news arrive:\n%s", text)
	}
	seen := now
	now = alice.Until.Add(-time.Hour)
	if text := authorize(v, Trust{Fresh: true, Last: seen}); strings.Contains(text, "alice") || !strings.Contains(text, "bob") {
		t.Errorf("the clock was set back:\n%s", text)
	}
	none := ct.Map(1)
	none.Candidates[0].SSH = nil
	ct.SetPeople(none)
	if text := authorize(&candmap.View{Map: ct.Verified(none, 1), Roster: ct.Roster(1)}, fresh()); text != "" {
		t.Errorf("with ssh_setup=no:\n%s", text)
	}
}

// TestPeopleBy: what is read from a block is what made it.
func TestPeopleBy(t *testing.T) {
	id, from := cluster.NewUUID(), []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	block, err := sshkeys.AuthorizedBlock(id, nil, time.Time{}, sshkeys.Options{})
	if err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(time.Hour)
	block, err = block.WithPeople([]sshkeys.Person{
		{Name: "alice", Keys: ct.Person("", 1).SSH, Until: until},
		{Name: "bob", Keys: ct.Person("", 2).SSH, Until: until, From: from},
	}, sshkeys.Options{ExpiryZ: true})
	if err != nil {
		t.Fatal(err)
	}
	got := selectPeople(sshkeys.Owner{Cluster: id}.ListOwnKeys(block.Bytes()))
	if len(got) != 2 || got[0].Name != "alice" || got[0].From != nil || got[1].Name != "bob" || !slices.Equal(got[1].From, from) {
		t.Errorf("%+v", got)
	}
}
