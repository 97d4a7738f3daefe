package scale

import (
	"crypto"
	"crypto/tls"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/pki"
)

// member is a light node as the cluster knows it, and its keys.
type member struct {
	id                   cluster.NodeID
	name                 cluster.Name
	addr                 netip.Addr
	serverCert, identity pair
}

// crowd makes members, and adds them to a state.
type crowd struct {
	size    int
	scoped  bool // see addScopedPeople
	people  int  // who are root on all nodes
	members []*member
	roots   *pki.Roots
	gossip  cluster.Secret
}

// refused converts the failure of a command to a panic.
type refused struct{}

func (refused) Helper()                           {}
func (refused) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// join returns the state with the members admitted. One command makes a map of them.
func (c *crowd) join(st *state.State) (*state.State, error) {
	ca, err := pki.ParseCA(st.CA.Cert, st.CA.Key)
	if err != nil {
		return nil, err
	}
	if c.roots, err = pki.NewRoots(ca.Cert); err != nil {
		return nil, err
	}
	c.gossip = st.Gossip
	full := *st
	full.Nodes = maps.Clone(st.Nodes)
	for i := range c.size {
		m, n, err := admit(ca, i+1)
		if err != nil {
			return nil, err
		}
		c.members, full.Nodes[n.UUID] = append(c.members, m), n
	}
	if c.scoped {
		c.addScopedPeople(&full)
	}
	c.addPeople(&full)
	l := &statetest.Lab{TB: refused{}, S: &full, Term: st.MasterTerm, Now: time.Now().Add(-time.Second)}
	l.Do(state.KindNodeChange, state.NodeChange{Node: c.members[0].id, Flags: &state.FlagPatch{VMCapable: new(false)}})
	return l.S, nil
}

// admit makes member i, with real certificates and three host keys, as most machines have.
func admit(ca *pki.CA, i int) (*member, *state.Node, error) {
	m := &member{
		id: statetest.ID(1 << 20 * i), name: cluster.Name(fmt.Sprintf("light%d.vc.test", i)),
		addr: netip.AddrFrom4([4]byte{10, 78, byte(i >> 8), byte(i)}),
	}
	n := &state.Node{
		UUID: m.id, Incarnation: 1, Name: m.name, Addresses: []netip.Addr{m.addr}, Ports: cluster.DefaultPorts,
		Flags: cluster.Flags{MasterCapable: true, VMCapable: true}, Joined: true, Serial: 1, Tags: []string{},
		HostKeys: []cluster.SSHKey{statetest.SSHKey(i, "a"), statetest.SSHKey(i, "b"), statetest.SSHKey(i, "c")},
		CTime:    candmap.Stamp(time.Now()), MTime: candmap.Stamp(time.Now()),
	}
	for _, c := range []struct {
		kind pki.Kind
		pair *pair
		der  *[]byte
		pins *[]cluster.Digest
	}{
		{pki.KindServer, &m.serverCert, &n.Certs.Server, &n.Server},
		{pki.KindIdentity, &m.identity, &n.Certs.Identity, &n.Identity},
	} {
		key, err := pki.GenerateKey()
		if err != nil {
			return nil, nil, err
		}
		cert, der, err := issue(ca, c.kind, m, key)
		if err != nil {
			return nil, nil, err
		}
		c.pair.used.Store(&cert)
		*c.der, *c.pins = der, []cluster.Digest{c.pair.getPin()}
	}
	return m, n, nil
}

func issue(ca *pki.CA, kind pki.Kind, m *member, key crypto.Signer) (tls.Certificate, []byte, error) {
	der, err := ca.Issue(pki.Request{Kind: kind, Node: m.id, Name: m.name, Addresses: []netip.Addr{m.addr}, PublicKey: key.Public()}, time.Now())
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	cert, err := pki.ParseCertDER(der)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	pair, err := pki.NewPair(cert, key)
	if err != nil {
		return tls.Certificate{}, nil, err
	}
	return pair.TLS(), der, nil
}
