package masterd

import (
	"net/netip"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// The certificate follows the names of the other nodes, without a restart.
func TestCertificateNames(t *testing.T) {
	self := &state.Node{UUID: statetest.ID(1), Name: "node1.lab.test"}
	for i := range byte(8) { // as many as a node may have
		self.Addresses = append(self.Addresses, netip.AddrFrom4([4]byte{192, 0, 2, i + 1}))
	}
	other := &state.Node{UUID: statetest.ID(2)}

	s := &state.State{Nodes: map[cluster.NodeID]*state.Node{self.UUID: self, other.UUID: other}}
	s.Cluster = state.Cluster{UUID: statetest.ID(3), Name: "prod.lab.test"}
	ca, err := pki.NewCA(s.Cluster.UUID, s.Cluster.Name, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	s.CA.Cert = ca.Cert.Raw
	if s.CA.Key, err = ca.MarshalKey(); err != nil {
		t.Fatal(err)
	}
	c := &certificates{state: func() (*state.State, error) { return s, nil }, self: &membership{UUID: self.UUID}, now: time.Now}

	for _, tt := range []struct {
		self, other cluster.Name
		host        string
		want        bool
	}{
		{"node1.lab.test", "node2.lab.test", "node1.lab.test", true},
		{"node1.lab.test", "node2.lab.test", "node1", true},
		{"node1.lab.test", "node2.lab.test", "prod", true},
		{"node1.lab.test", "node2.lab.test", "localhost", true},
		{"node1.lab.test", "node2.lab.test", "127.0.0.1", true},
		{"node1.lab.test", "node2.lab.test", "::1", true},
		{"node1.lab.test", "node2.lab.test", "192.0.2.8", true},
		{"node1.lab.test", "node2.lab.test", "node2", false},
		{"node1.lab.test", "node1.other.test", "node1", false},
		{"node1.lab.test", "node1", "node1", false},
		{"node1.lab.test", "prod.other.test", "prod", false},
		{"node1", "node1.other.test", "node1", true},
		{"7.lab.test", "node2.lab.test", "7.lab.test", true},
	} {
		self.Name, other.Name = tt.self, tt.other
		cert, err := c.get(nil)
		if err != nil {
			t.Fatalf("%+v: %v", tt, err)
		}
		if err := cert.Leaf.VerifyHostname(tt.host); (err == nil) != tt.want {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
