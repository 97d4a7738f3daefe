package masterip

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"rolekey/cluster"
)

func TestOldMasterFinishesItsAnswers(t *testing.T) {
	virtual(t, func(t *testing.T, m *machine) {
		m.start()
		m.news(true, lease)
		m.k.connected.Store(true)
		m.news(false, lease)
		m.wait(time.Second)
		m.want("while an answer is pending", true, "")
		m.k.connected.Store(false)
		m.wait(handoverPoll)
		m.want("after the answer", false, "")

		m.news(true, lease)
		m.k.connected.Store(true)
		m.news(false, lease)
		m.wait(cluster.AddressHandoverLimit)
		m.want("with a connection that does not end", false, "")

		m.news(true, lease)
		m.wait(lease)
		m.want("with a connection at the end of the lease", false, "")
	})
}

func TestRemovedAddressFinishesItsAnswers(t *testing.T) {
	virtual(t, func(t *testing.T, m *machine) {
		m.start()
		m.news(true, lease)
		m.k.connected.Store(true)
		m.mu.Lock()
		m.addr = nil
		m.mu.Unlock()
		m.news(true, lease)
		m.want("while an answer is pending", true, "")
		m.k.connected.Store(false)
		m.wait(handoverPoll)
		m.want("after the answer", false, "")
	})
}

func TestNewMasterWaitsForTheOldOne(t *testing.T) {
	virtual(t, func(t *testing.T, m *machine) {
		m.start()
		m.k.elsewhere.Store(true)
		m.news(false, lease)
		m.news(true, lease)
		m.wait(time.Second)
		m.want("while the old master serves", false, "")
		m.k.elsewhere.Store(false)
		m.wait(handoverPoll)
		m.want("after the old master", true, "")

		m.k.elsewhere.Store(true)
		m.news(false, lease)
		m.news(true, lease)
		m.wait(cluster.AddressHandoverLimit)
		m.want("with an old master that does not let go", true, "")
	})
}

// A listener on all addresses has IPv6 sockets, also for IPv4 clients.
func TestKernelSeesConnections(t *testing.T) {
	for _, network := range []string{"tcp", "tcp4"} {
		l, err := net.Listen(network, ":0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), l.Addr().(*net.TCPAddr).AddrPort().Port())
		if got, err := System.HasConnections(at); got || err != nil {
			t.Errorf("%s: got %t and %v for a mere listener, want no connections", network, got, err)
		}

		conn, err := net.Dial("tcp", at.String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if got, err := System.HasConnections(at); !got || err != nil {
			t.Errorf("%s: got %t and %v, want the connection", network, got, err)
		}
	}
}
