package masterd

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/lists"
	"rolekey/pki"
	"rolekey/rpc"
)

// membership describes this node's membership in its cluster. A new Node is created when the node joins or is
// re-added. The contents of Roots and Keeper change during a Node's lifetime.
type membership struct {
	Cluster     cluster.UUID
	UUID        cluster.NodeID
	Incarnation uint64
	Addresses   []netip.Addr
	Ports       cluster.Ports
	Roots       *atomic.Pointer[pki.Roots] // the cluster CA certificates that noded trusts
	Keeper      *candmap.Keeper            // the maps that noded verified
}

func (f *membershipFollower) newNode(ctx context.Context, v *rpc.LocalViewReply) (*membership, error) {
	n := &membership{
		Cluster:     v.Cluster,
		UUID:        v.Node,
		Incarnation: v.Incarnation,
		Addresses:   v.Addresses,
		Ports:       v.Ports,
		Roots:       new(atomic.Pointer[pki.Roots]),
	}
	if _, err := n.updateRoots(v); err != nil {
		return nil, fmt.Errorf("read the node's membership: %w", err)
	}

	k, err := candmap.NewKeeper(candmap.KeeperConfig{
		Cluster: v.Cluster,
		Store:   candmap.NewMemStore(),
		Clocks:  f.Clocks,
		Effects: f.Daemon,
		Log:     f.Log.Named("map"),
	})
	if err != nil {
		return nil, fmt.Errorf("read the node's membership: %w", err)
	}

	if _, err := k.Join(ctx, v.Map, v.Map.Hash(), nil, v.Docs); err != nil {
		return nil, fmt.Errorf("read the node's membership: %w", err)
	}
	if err := k.Fill(ctx, v.Chain); err != nil {
		f.Log.Info("older maps are not complete here", zap.Error(err))
	}

	n.Keeper = k
	return n, nil
}

// Same reports whether v describes the same membership as n: the same cluster, node, incarnation and
// ports. It returns false if n is nil.
func (n *membership) Same(v *rpc.LocalViewReply) bool {
	return n != nil && n.Cluster == v.Cluster && n.UUID == v.Node && n.Incarnation == v.Incarnation && n.Ports == v.Ports
}

// updateRoots stores the CA certificates that noded trusts, and reports whether they changed.
func (n *membership) updateRoots(v *rpc.LocalViewReply) (changed bool, err error) {
	ders := v.CAs
	if len(ders) == 0 {
		ders = [][]byte{v.CA}
	}

	if held := n.Roots.Load(); held != nil && slices.EqualFunc(held.Certificates(), ders,
		func(c *x509.Certificate, der []byte) bool { return bytes.Equal(c.Raw, der) }) {
		return false, nil
	}

	roots, err := rootsOf(ders)
	if err != nil {
		return false, fmt.Errorf("take authorities: %w", err)
	}
	n.Roots.Store(roots)
	return true, nil
}

// rootsOf parses the cluster's DER-encoded CA certificates.
func rootsOf(ders [][]byte) (*pki.Roots, error) {
	certs, err := lists.ConvertAll(ders, pki.ParseCertDER)
	if err != nil {
		return nil, err
	}
	return pki.NewRoots(certs...)
}

// deliver passes the maps that noded reported in v to n.Keeper. A map that is already known or outdated
// is not an error.
func (n *membership) deliver(ctx context.Context, v *rpc.LocalViewReply) error {
	_, err := n.Keeper.Deliver(ctx, append(v.Chain, v.Map), v.Docs)
	if errors.Is(err, candmap.ErrKnown) || cluster.CodeOf(err) == cluster.CodeMapOlder {
		return nil
	}
	return err
}

// Name returns this node's name as listed in the roster.
func (n *membership) Name() cluster.Name { return n.NameOf(n.UUID) }

// NameOf returns the name of the node id, or "" if the roster does not list the node.
func (n *membership) NameOf(id cluster.NodeID) cluster.Name {
	if r := n.Keeper.View().Roster; r != nil {
		if e := r.Node(id); e != nil {
			return e.Name
		}
	}
	return ""
}

// Listed reports whether the map lists this node as a candidate.
func (n *membership) Listed() bool {
	m := n.Keeper.View().Map
	return m != nil && m.Candidate(n.UUID) != nil
}

// SigningKey returns the signing key that the map lists for this node, or nil.
func (n *membership) SigningKey() candmap.SigningKey {
	if n == nil {
		return nil
	}
	if m := n.Keeper.View().Map; m != nil {
		if c := m.Candidate(n.UUID); c != nil && c.Incarnation == n.Incarnation {
			return c.Signing
		}
	}
	return nil
}
