package system

import (
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestG4ConnectionsBothWays: both lists of the kernel have the same connections:
// IPv4, IPv6, and IPv4 to an IPv6 socket. If one of them missed a connection, a
// revoked session would go on.
func TestG4ConnectionsBothWays(t *testing.T) {
	for _, c := range []struct {
		network, listen, dial string
	}{{"tcp4", "127.0.0.1:0", "127.0.0.1"}, {"tcp6", "[::1]:0", "::1"}, {"tcp", "[::]:0", "127.0.0.1"}} {
		l, err := net.Listen(c.network, c.listen)
		if err != nil {
			t.Logf("%s: %v", c.listen, err) // no IPv6 here
			continue
		}
		port := l.Addr().(*net.TCPAddr).AddrPort().Port()
		t.Cleanup(func() { l.Close() })
		for range 40 {
			conn, err := net.Dial("tcp", net.JoinHostPort(c.dial, strconv.Itoa(int(port))))
			if err != nil {
				t.Fatal(err)
			}
			accepted, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close(); accepted.Close() })
		}
		read, err := readConnections("/proc/net", ConnectionFilter{All: true})
		if err != nil {
			t.Fatal(err)
		}
		asked, err := diagConnections(ConnectionFilter{All: true})
		if err != nil {
			t.Skipf("no sock_diag here: %v", err)
		}
		// Other tests may have the same port at another address.
		own := Proc.Sockets(os.Getpid())
		elsewhere := func(c Connection) bool { return c.Local.Port() != port || !slices.Contains(own, c.Link()) }
		read, asked = slices.DeleteFunc(read, elsewhere), slices.DeleteFunc(asked, elsewhere)
		for _, list := range [][]Connection{read, asked} {
			slices.SortFunc(list, func(a, b Connection) int { return strings.Compare(a.Inode, b.Inode) })
		}
		if len(read) != 41 || !reflect.DeepEqual(read, asked) {
			t.Errorf("%s: /proc lists %d, sock_diag %d:\n%v\n%v", c.listen, len(read), len(asked), read, asked)
		}
	}
}

func BenchmarkConnections(b *testing.B) {
	b.Run("sock_diag", func(b *testing.B) {
		for b.Loop() {
			if _, err := diagConnections(ConnectionFilter{All: true}); err != nil {
				b.Skip(err)
			}
		}
	})
	b.Run("proc", func(b *testing.B) {
		for b.Loop() {
			if _, err := readConnections("/proc/net", ConnectionFilter{All: true}); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func TestParseSocket(t *testing.T) {
	for line, want := range map[string]Connection{
		"   0: 0100007F:0016 0201A8C0:D431 01 00000000:00000000 00:00000000 00000000     0        0 4711 1": {
			netip.MustParseAddrPort("127.0.0.1:22"), netip.MustParseAddrPort("192.168.1.2:54321"), "4711", false,
		},
		"   1: 0000000000000000FFFF00000100007F:0016 B80D0120000000000000000001000000:0050 01 0:0 00:0 0 0 0 12 1": {
			netip.MustParseAddrPort("127.0.0.1:22"), netip.MustParseAddrPort("[2001:db8::1]:80"), "12", false,
		},
		"   2: 0100007F:0016 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1": {},
		"  sl  local_address rem_address   st tx_queue rx_queue":                                         {},
		"   3: 01:0016 zz:0016 01 0 0 0 0 0 9 1":                                                         {},
	} {
		got, ok := parseSocket(line)
		ok = ok && len(ConnectionFilter{}.selectConnections([]socket{got})) == 1
		if ok != (want.Inode != "") || ok && got.Connection != want {
			t.Errorf("%q: %+v, %v", line, got, ok)
		}
	}
}
