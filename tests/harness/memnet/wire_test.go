package memnet

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// Half of all packets are lost. A stream delivers everything, late; packets are missing.
func TestLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		defer n.Close()
		n.SetLatency(time.Millisecond)
		client, server := dialed(t, n)
		n.SetLoss(0.5, 1)
		start := time.Now()
		for range 20 {
			if _, err := client.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if _, err := server.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(start); took < retransmit || took > time.Hour {
			t.Errorf("20 writes took %v", took)
		}
		from, to := n.Host(hostA), n.Host(hostB)
		p, err := to.ListenPacket(netip.AddrPortFrom(hostB, 9))
		if err != nil {
			t.Fatal(err)
		}
		q, err := from.ListenPacket(netip.AddrPortFrom(hostA, 9))
		if err != nil {
			t.Fatal(err)
		}
		before := to.Traffic().ReceivedPackets
		for range 100 {
			if _, err := q.WriteTo([]byte("x"), net.UDPAddrFromAddrPort(netip.AddrPortFrom(hostB, 9))); err != nil {
				t.Fatal(err)
			}
		}
		if got := to.Traffic().ReceivedPackets - before; got < 20 || got > 80 {
			t.Errorf("%d of 100 packets arrived", got)
		}
		_, _ = p.Close(), q.Close()
	})
}

// A host that can send 1000 bytes a second needs a second for 1000.
func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		defer n.Close()
		client, server := dialed(t, n)
		n.SetRate(1000)
		start, sent := time.Now(), n.Host(hostA).Traffic().SentBytes
		if _, err := client.Write(make([]byte, 1000-packetHead)); err != nil {
			t.Fatal(err)
		}
		if _, err := server.Read(make([]byte, 1000)); err != nil {
			t.Fatal(err)
		}
		if took, sent := time.Since(start), n.Host(hostA).Traffic().SentBytes-sent; took != time.Second || sent != 1000 {
			t.Errorf("%d bytes took %v", sent, took)
		}
	})
}

var hostA, hostB = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")

func dialed(t *testing.T, n *Network) (client, server net.Conn) {
	t.Helper()
	l, err := n.Host(hostB).Listen("tcp", netip.AddrPortFrom(hostB, 1))
	if err != nil {
		t.Fatal(err)
	}
	client, err = n.Host(hostA).Dial(t.Context(), netip.AddrPortFrom(hostB, 1))
	if err != nil {
		t.Fatal(err)
	}
	server, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return client, server
}
