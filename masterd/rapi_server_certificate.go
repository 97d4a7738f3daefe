package masterd

import (
	"crypto"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// certificates provides the TLS certificate of the remote API's server. It uses the certificate that
// the administrator installed, if there is one. Otherwise this candidate issues a certificate to
// itself, and keeps the private key only in memory.
type certificates struct {
	state func() (*state.State, error)
	self  *membership
	now   func() time.Time

	isClockAgreed func() bool // see rapiServerConfig.IsClockAgreed; may be nil

	mu     sync.Mutex
	cached *tls.Certificate
	from   certInputs
	until  time.Time
}

// certInputs holds the inputs from which the cached certificate was built. The certificate is rebuilt when
// they change.
type certInputs struct {
	own, ca string
	since   time.Time
	names   string
}

func (c *certificates) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	s, err := c.state()
	if err != nil {
		return nil, err
	}

	names, addrs := listNamesAndAddresses(s, c.self)
	from := certInputs{string(s.RAPI.Cert), string(s.CA.Cert), s.RAPI.Since, fmt.Sprint(names, addrs)}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.cached != nil && c.from == from && !c.isDue() {
		return c.cached, nil
	}

	made, err := c.make(s, names, addrs)
	if err != nil {
		return nil, fmt.Errorf("make RAPI's certificate: %w", err)
	}

	c.cached, c.from = made, from
	c.until = pki.RenewAt(made.Leaf.NotBefore, made.Leaf.NotAfter, cluster.DigestOf(made.Certificate[0]))
	return made, nil
}

// isDue reports whether the cached certificate must be replaced, either because its renewal time has
// come or because it was issued while the clock was ahead and is not valid yet.
func (c *certificates) isDue() bool {
	now := c.now()
	misdated := now.Before(c.cached.Leaf.NotBefore) && c.isClockAgreed != nil && c.isClockAgreed()
	return misdated || !now.Before(c.until)
}

// listNamesAndAddresses lists the names and addresses at which clients reach the candidate self. They
// include the loopback names, for clients on the candidate and for SSH tunnels to it.
func listNamesAndAddresses(s *state.State, self *membership) (names []cluster.Name, addrs []netip.Addr) {
	addrs = self.Addresses
	if n := s.Node(self.UUID); n != nil {
		names = append(names, n.Name)
		addrs = n.Addresses
	}
	names = append(names, s.Cluster.Name)

	for _, name := range slices.Clone(names) {
		if short, ok := findShortName(s, name); ok {
			names = appendMissing(names, short)
		}
	}

	addrs = slices.Clone(addrs)
	if a := s.Params.MasterAddress; a != nil {
		addrs = appendMissing(addrs, a.Address.Addr())
	}
	return appendMissing(names, "localhost"), appendMissing(addrs, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback())
}

// findShortName returns the first label of name. It reports whether that label is a valid host name
// with which no other node's name begins.
func findShortName(s *state.State, name cluster.Name) (cluster.Name, bool) {
	short, _, _ := strings.Cut(string(name), ".")
	for _, n := range s.Nodes {
		if label, _, _ := strings.Cut(string(n.Name), "."); label == short && n.Name != name {
			return "", false
		}
	}
	return cluster.Name(short), cluster.Name(short).Check() == nil
}

func appendMissing[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

func (c *certificates) make(s *state.State, names []cluster.Name, addrs []netip.Addr) (*tls.Certificate, error) {
	if len(s.RAPI.Cert) > 0 {
		// Use the administrator's certificate even if it has expired. Clients will reject it, and
		// "gnt-cluster verify" reports the problem.
		pair, err := tls.X509KeyPair(s.RAPI.Cert, s.RAPI.Key.Reveal())
		if err != nil {
			return nil, errors.New("the administrator's own certificate is not readable")
		}
		return &pair, nil
	}

	ca, err := pki.ParseCA(s.CA.Cert, s.CA.Key)
	if err != nil {
		return nil, err
	}
	key, err := pki.GenerateKey()
	if err != nil {
		return nil, err
	}

	der, err := ca.IssueRAPI(pki.RAPIRequest{Node: c.self.UUID, Names: names, Addresses: addrs, PublicKey: key.Public()}, c.now())
	if err != nil {
		return nil, err
	}
	leaf, err := pki.ParseCertDER(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: crypto.PrivateKey(key), Leaf: leaf}, nil
}
