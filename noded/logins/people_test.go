package logins

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
)

const officeAddr = "127.66.0.3" // of several people

func person(name string, from []netip.Prefix, keys ...int) sshkeys.Person {
	p := sshkeys.Person{Name: name, From: from}
	for _, n := range keys {
		p.Keys = append(p.Keys, ct.SSHKey("person", n))
	}
	return p
}

// TestG4LostByPeople: what a person loses, and nothing that a colleague keeps.
func TestG4LostByPeople(t *testing.T) {
	type people = []sshkeys.Person
	net := func(list ...string) (out []netip.Prefix) {
		for _, p := range list {
			out = append(out, netip.MustParsePrefix(p))
		}
		return out
	}
	office, bastion := net("192.0.2.0/24"), net("192.0.2.7/32")
	for name, c := range map[string]struct {
		old, next people
		keys      []int
		limits    map[int][]netip.Prefix
	}{
		"nothing changed":  {people{person("a", office, 1)}, people{person("a", office, 1)}, nil, nil},
		"removed":          {people{person("a", nil, 1, 2), person("b", nil, 3)}, people{person("b", nil, 3)}, []int{1, 2}, nil},
		"a key of two":     {people{person("a", nil, 1, 2)}, people{person("a", nil, 2)}, []int{1}, nil},
		"a key is added":   {people{person("a", nil, 1)}, people{person("a", nil, 1, 2)}, nil, nil},
		"renamed":          {people{person("a", nil, 1)}, people{person("b", nil, 1)}, nil, nil},
		"limited":          {people{person("a", nil, 1)}, people{person("a", office, 1)}, nil, map[int][]netip.Prefix{1: office}},
		"limited further":  {people{person("a", office, 1)}, people{person("a", bastion, 1)}, nil, map[int][]netip.Prefix{1: bastion}},
		"from more places": {people{person("a", bastion, 1)}, people{person("a", office, 1)}, nil, nil},
		"from anywhere":    {people{person("a", bastion, 1)}, people{person("a", nil, 1)}, nil, nil},
	} {
		var want revocation
		for _, n := range c.keys {
			want.Keys = append(want.Keys, keyText(ct.SSHKey("person", n)))
		}
		for n, from := range c.limits {
			want.limit(keyText(ct.SSHKey("person", n)), from)
		}
		if got := listLossesOfPeople(c.old, c.next); !got.equal(want) || len(got.From) > 0 {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

// TestG4PersonForgiven: what is given back before the sessions have ended is not ended, and
// what is confirmed stays revoked.
func TestG4PersonForgiven(t *testing.T) {
	s, one := newCleaner(t, nil), prefixes("192.0.2.1")
	s.RevokePeople([]sshkeys.Person{person("a", nil, 1), person("b", nil, 2)}, []sshkeys.Person{person("a", one, 1)})
	s.RevokePeople(nil, []sshkeys.Person{person("a", one, 1)})
	if len(s.pending.Keys) != 1 || len(s.pending.Limits) != 1 {
		t.Errorf("after the same map again: %v", s.pending)
	}
	s.RevokePeople(nil, []sshkeys.Person{person("a", nil, 1), person("b", nil, 2)})
	if !s.isDone() {
		t.Errorf("after the return of all: %v", s.pending)
	}
}

// TestG4RealPeople opens sessions on a real sshd. Then alice loses her key, bob may only
// come from elsewhere, and nothing happens to carol. They share an office.
func TestG4RealPeople(t *testing.T) {
	suite.Require(t, suite.Slow)
	for name, c := range map[string]struct {
		from, key string
		options   string
		does      func(*sshdtest.Client)
		stays     bool
	}{
		"removed":                          {from: officeAddr, key: "alice", does: runs(wait)},
		"removed, many channels":           {from: officeAddr, key: "alice", does: many},
		"removed, from elsewhere":          {from: otherAddr, key: "alice", does: runs(wait)},
		"a colleague at the same address":  {from: officeAddr, key: "carol", does: runs(wait), stays: true},
		"a colleague without a session":    {from: officeAddr, key: "carol", does: (*sshdtest.Client).Forwards, stays: true},
		"a colleague, sshd does not tell":  {from: officeAddr, key: "carol", options: "ExposeAuthInfo no", does: runs(wait), stays: true},
		"limited, and here":                {from: officeAddr, key: "bob", does: runs(wait)},
		"limited, and there":               {from: otherAddr, key: "bob", does: runs(wait), stays: true},
		"a colleague at a revoked node":    {from: lostAddr, key: "carol", does: runs(wait), stays: true},
		"removed, at a revoked node":       {from: lostAddr, key: "alice", does: runs(wait)},
		"limited, at a node, now revoked ": {from: lostAddr, key: "bob", does: runs(wait)},
	} {
		t.Run(strings.TrimSpace(name), func(t *testing.T) {
			if c.options == "" {
				c.options = "ExposeAuthInfo yes"
			}
			d := sshdtest.Start(t, sshdtest.OwnAddress(), c.options, "alice", "bob", "carol")
			one := d.LoginUnpaused(c.from, c.key)
			c.does(one)
			all := func(limit []netip.Prefix, names ...string) (list []sshkeys.Person) {
				for _, n := range names {
					p := sshkeys.Person{Name: n}
					if p.Keys = append(p.Keys, d.Public(n)); n == "bob" {
						p.From = limit
					}
					list = append(list, p)
				}
				return list
			}
			s, next := cleanerOf(t, d), all(prefixes(otherAddr), "bob", "carol")
			s.cfg.Admits = func(context.Context) Access { return Access{People: next} }
			s.RevokePeople(all(nil, "alice", "bob", "carol"), next)
			s.add(revocation{From: prefixes(lostAddr)})
			if err := s.EndAllRevoked(t.Context()); err != nil {
				t.Fatal(err)
			}
			switch {
			case c.stays && !one.Alive():
				t.Error("the session was ended")
			case !c.stays && !one.Dies():
				t.Error("the session goes on")
			}
		})
	}
}

// TestLoginUnderWayIsDecided: a login from a revoked address that sshd has not decided stays
// if its key is good, and ends if it is not, or if it does not go on.
func TestLoginUnderWayIsDecided(t *testing.T) {
	for name, c := range map[string]struct {
		key         string
		idle, stays bool
	}{
		"a colleague":               {key: "carol", stays: true},
		"a revoked key":             {key: "lost"},
		"nobody finishes the login": {key: "carol", idle: true},
	} {
		t.Run(name, func(t *testing.T) {
			d := sshdtest.Start(t, sshdtest.OwnAddress(), "ExposeAuthInfo yes", "lost", "carol")
			held := heldSigner{d.Keys[c.key], make(chan struct{}), make(chan struct{})}
			sign := sync.OnceFunc(func() { close(held.signs) })
			defer sign()
			if !c.idle { // on a slow machine the login would be too old for the cleanup passes to wait
				defer func(usual grace) { nodeGrace = usual }(nodeGrace)
				nodeGrace.age = time.Hour
			}
			logins := make(chan *sshdtest.Client, 1)
			go func() {
				one, err := d.Connect(lostAddr, ssh.PublicKeys(held))
				if err == nil {
					begin(one)
				}
				logins <- one
			}()
			<-held.asked
			s, cleanups := cleanerOf(t, d), 0
			at := s.cfg.SSHD
			s.cfg.SSHD = func(ctx context.Context) (SSHD, error) {
				out, err := at(ctx)
				out.Tells = true
				return out, err
			}
			s.cfg.Admits = func(context.Context) Access {
				return Access{People: []sshkeys.Person{{Name: "carol", Keys: []cluster.SSHKey{d.Public("carol")}}}}
			}
			s.cfg.Step = func(string) error {
				if cleanups++; cleanups == 3 && !c.idle { // two have seen it
					sign()
				}
				return nil
			}
			s.add(revocation{From: prefixes(lostAddr), Keys: []string{keyText(d.Public("lost"))}})
			if err := s.EndAllRevoked(t.Context()); err != nil {
				t.Fatal(err)
			}
			sign()
			switch one := <-logins; {
			case c.stays && (one == nil || !one.Alive()):
				t.Error("the login was cut")
			case !c.stays && one != nil && !one.Dies():
				t.Error("the session goes on")
			}
		})
	}
}

// begin starts a session, which may be ended at any moment.
func begin(c *sshdtest.Client) {
	s, err := c.NewSession()
	if err != nil {
		return
	}
	if _, err := s.StdinPipe(); err == nil { // it ends with the connection
		_ = s.Start(wait)
	}
}
