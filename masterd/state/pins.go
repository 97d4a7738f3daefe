package state

import (
	"slices"

	"rolekey/cluster"
)

// Pins returns the pinned digests of the node's certificates of the given kind: one for the current
// certificate and, during a renewal, one for the next.
func (n *Node) Pins(kind string) []cluster.Digest {
	switch {
	case kind == CertServer:
		return n.Server
	case kind == CertIdentity:
		return n.Identity
	case kind == CertCandidate && n.Keys != nil:
		return n.Keys.Client
	}
	return nil
}

// ErrSuperseded is returned if a node's pinned keys have changed since a renewal was computed.
var ErrSuperseded = cluster.Errorf(cluster.CodeConflict, "another renewal has changed the node's keys in the meantime").
	WithHint("no action is needed: the renewal is repeated automatically")

// superseded reports whether the node's pinned keys in s differ from c.Was, their value when c was
// computed.
func (c *NodeCerts) superseded(s *State) bool {
	n := s.Node(c.Node)
	return c.Was != nil && n != nil && !slices.Equal(c.Was, n.Pins(c.Kind))
}

// Current returns c. It also returns ErrSuperseded if the node's pinned keys have changed since c was
// computed.
//
// A node's keys are renewed both by the node itself and by jobs of the master. If two renewals ran at
// the same time, the second could remove the key that the first has put in use, and so lock the node
// out. The caller must pass the newest state, and must prevent other renewals until c is committed.
func (c NodeCerts) Current(s *State) (any, error) {
	if c.superseded(s) {
		return c, ErrSuperseded
	}
	return c, nil
}

// Current returns a copy of c without outdated changes. A change is outdated if the node's pinned keys
// have changed since c was computed. If nothing is left, Current returns ErrSuperseded. The caller must
// compute the omitted renewals again.
func (c NodesCerts) Current(s *State) (any, error) {
	c.Certs = slices.DeleteFunc(slices.Clone(c.Certs), func(one NodeCerts) bool { return one.superseded(s) })
	if len(c.Certs)+len(c.Stale) == 0 {
		return c, ErrSuperseded
	}
	return c, nil
}
