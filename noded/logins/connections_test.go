package logins

import (
	"net"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
)

// TestIncoming finds the connection by which a login came among all sockets of a
// process, whatever port sshd listens on or used to.
func TestIncoming(t *testing.T) {
	at := func(s string) netip.AddrPort { return netip.MustParseAddrPort(s) }
	listener := func(port string, inode string) system.Connection {
		return system.Connection{Local: at("0.0.0.0:" + port), Inode: inode, Listens: true}
	}
	login := system.Connection{Local: at("10.0.0.3:22"), Remote: at("10.0.0.9:50000"), Inode: "1"}
	out := system.Connection{Local: at("10.0.0.3:40000"), Remote: at("10.0.0.2:1811"), Inode: "2"}
	back := system.Connection{Local: at("10.0.0.3:8080"), Remote: at("10.0.0.2:50001"), Inode: "3"}
	for name, c := range map[string]struct {
		holds, others []system.Connection
		want          []system.Connection
	}{
		"nothing else":                 {holds: []system.Connection{login}, want: []system.Connection{login}},
		"it forwards to another node":  {holds: []system.Connection{out, login}, others: []system.Connection{listener("22", "7")}, want: []system.Connection{login}},
		"it forwards from another one": {holds: []system.Connection{login, back, listener("8080", "8")}, others: []system.Connection{listener("22", "7")}, want: []system.Connection{login}},
		"sshd listens elsewhere now":   {holds: []system.Connection{login, back, listener("8080", "8")}, others: []system.Connection{listener("2222", "7")}, want: []system.Connection{login}},
		"it cannot be told":            {holds: []system.Connection{login, out}, want: []system.Connection{login, out}},
		"no connection":                {holds: []system.Connection{listener("8080", "8")}},
	} {
		links, open := []string{"socket:[99]"}, map[string]system.Connection{}
		for _, h := range c.holds {
			links = append(links, h.Link())
		}
		for _, o := range append(c.holds, c.others...) {
			open[o.Link()] = o
		}
		if got := selectIncoming(links, open); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestG4OtherPort: a session ends whatever port it came to: one that the roster
// does not name, as behind a gateway, or one where sshd does not listen any more.
// The same holds for the sessions of a second sshd.
func TestG4OtherPort(t *testing.T) {
	t.Parallel()
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "lost", "admin")
	lost, person := d.Login(lostAddr, "lost"), d.Login(otherAddr, "admin")
	for _, c := range []*sshdtest.Client{lost, person} {
		c.Runs(wait)
		c.Forwards()
	}
	d.Close()
	s := cleanerOf(t, d)
	d.Addr = netip.AddrPortFrom(d.Addr.Addr(), 2022)
	s.add(revocation{From: prefixes(lostAddr)})
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !lost.Dies() || !person.Alive() {
		t.Error("the session goes on, or that of a person does not")
	}
}

// TestG4LaterSession: a session that began after authorized_keys had changed was
// not opened by a revoked key, and stays.
func TestG4LaterSession(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s, from := newCleaner(t, l), netip.MustParseAddr("127.66.0.1")
	before := sshdtest.Pretend(t, l, "sshd: alice@pts/0", from)
	// why-sleep: the kernel reports the start of a process in steps of 10 ms.
	time.Sleep(20 * time.Millisecond)
	s.add(revocation{From: []netip.Prefix{before.From}})
	s.RefusedFor(0)
	time.Sleep(20 * time.Millisecond) // why-sleep: the same
	after := sshdtest.Pretend(t, l, "sshd: alice@pts/1", from)
	if err := s.EndAllRevoked(t.Context()); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-before.Exited:
		if err == nil {
			t.Error("the session from before has ended by itself")
		}
	case <-time.After(patience):
		t.Error("the session from before goes on")
	}
	if !after.Alive() {
		t.Error("the later session was ended")
	}
}
