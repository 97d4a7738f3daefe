package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Steps of CAChange.
const (
	CAPrepare = "prepare" // all nodes start to trust the next CA, too
	CASwitch  = "switch"  // the next CA issues certificates; the old one is still trusted
	CARetire  = "retire"  // only the issuing CA is trusted
	CAAbort   = "abort"   // the next CA is dropped
)

// NextCA is the certificate and key of a CA that is to replace the cluster's current CA.
type NextCA struct {
	Cert []byte         `json:"cert"` // DER
	Key  cluster.Secret `json:"-"`    // PKCS#8, DER
}

// Roots returns the certificates of all cluster CAs that nodes must trust. The issuing CA comes first.
func (c *CA) Roots() [][]byte {
	out := [][]byte{c.Cert}
	if c.Next != nil {
		out = append(out, c.Next.Cert)
	}
	return append(out, c.Old...)
}

// CAChange is one phase of a change to another certificate authority.
type CAChange struct {
	Step string
	Next *NextCA // the new CA; set only for CAPrepare
	Job  *JobUpdate
}

type caWire struct {
	Step string     `json:"step"`
	Cert []byte     `json:"cert,omitempty"`
	Key  []byte     `json:"key,omitempty"`
	Job  *JobUpdate `json:"job,omitempty"`
}

func (c CAChange) wire() any {
	w := caWire{Step: c.Step, Job: c.Job}
	if c.Next != nil {
		w.Cert = c.Next.Cert
		w.Key = c.Next.Key.Reveal()
	}
	return w
}

func (c *caWire) apply(d *draft) error {
	if (c.Step == CAPrepare) != (len(c.Cert) > 0) || len(c.Cert) > MaxCertificate || len(c.Key) > MaxCertificate || (len(c.Key) > 0) != (len(c.Cert) > 0) {
		return badFormat("CA: certificate and key, of at most %d bytes each, belong to the step %s", MaxCertificate, CAPrepare)
	}

	ca := &d.CA
	switch c.Step {
	case CAPrepare:
		if !d.HasRoomForCA() {
			return conflict("the CA is being changed already")
		}
		if bytes.Equal(c.Cert, ca.Cert) {
			return conflict("the next CA is the present one")
		}
		ca.Next = &NextCA{c.Cert, cluster.NewSecret(c.Key)}
	case CASwitch:
		if ca.Next == nil {
			return conflict("there is no next CA")
		}
		ca.Old = append([][]byte{ca.Cert}, ca.Old...)
		ca.Cert = ca.Next.Cert
		ca.Key = ca.Next.Key
		ca.Next = nil
	case CARetire:
		if len(ca.Old) == 0 {
			return conflict("there is no former CA")
		}
		ca.Old = nil
	case CAAbort:
		if ca.Next == nil {
			return conflict("there is no next CA")
		}
		ca.Next = nil
	default:
		return badFormat("CA: step %.40q", c.Step)
	}

	d.mapMayChange = true
	return d.linkJob(c.Job)
}

// levelFormerCAs is the feature level from which the state can trust as many cluster CAs as a roster
// can list. Below it, the limit is two.
const levelFormerCAs = 9

// limitFormerCAs returns how many cluster CAs can be trusted in addition to the issuing one.
func (s *State) limitFormerCAs() int {
	if s.FeatureLevel < levelFormerCAs {
		return 1
	}
	return candmap.MaxAuthorities - 1
}

// HasRoomForCA reports whether a next cluster CA can be prepared: none is prepared yet, and the limit
// on trusted CAs has not been reached.
func (s *State) HasRoomForCA() bool { return s.CA.Next == nil && len(s.CA.Old) < s.limitFormerCAs() }

func (s *State) checkCA() error {
	c := &s.CA
	if limit := s.limitFormerCAs(); len(c.Roots())-1 > limit {
		return fmt.Errorf("CA: more than %d authorities are to come or former", limit)
	}
	if c.Next != nil && (len(c.Next.Cert) == 0 || c.Next.Key.IsZero()) {
		return errors.New("CA: the next authority lacks its certificate or key")
	}
	return nil
}

// NodesCerts applies one phase of a key renewal to many nodes in a single map version. The changes in
// the field Certs are applied first. The field Stale is applied next, and records which nodes have
// missed the renewal.
type NodesCerts struct {
	Certs []NodeCerts `json:"certs,omitempty"` // the Job field of each entry must be nil
	Stale []StaleNode `json:"stale,omitempty"`
	Job   *JobUpdate  `json:"job,omitempty"`
}

// StaleNode identifies a node that has missed a renewal. If the field Signing is set, the node's
// signing key must be replaced. Otherwise the field Since is a cutoff time, and the node's older
// certificates must be replaced. A zero cutoff means that the node has caught up.
type StaleNode struct {
	Node    cluster.NodeID `json:"node"`
	Since   time.Time      `json:"since,omitzero"`
	Signing bool           `json:"signing,omitempty"`
}

func (s *StaleNode) mark(n *Node) error {
	switch {
	case !s.Signing:
		n.RenewBefore = s.Since
	case !s.Since.IsZero():
		return badFormat("certificates: node %s: a signing key has no date", n.Name)
	case n.Keys == nil:
		return conflict("node %s is not a master candidate, so it has no signing key", n.Name)
	default:
		keys := *n.Keys
		keys.RenewSigning = true
		n.Keys = &keys
	}
	return nil
}

func (c *NodesCerts) apply(d *draft) error {
	if len(c.Certs)+len(c.Stale) == 0 {
		return badFormat("certificates: no node is named")
	}

	for i := range c.Certs {
		if c.Certs[i].Job != nil {
			return badFormat("certificates: a job within a list")
		}
		if err := c.Certs[i].apply(d); err != nil {
			return err
		}
	}

	for _, s := range c.Stale {
		n, err := d.node(s.Node)
		if err != nil {
			return err
		}
		if !s.Since.IsZero() && !validTime(s.Since) {
			return badFormat("certificates: %s is no time", s.Since)
		}
		if err := s.mark(n); err != nil {
			return err
		}
	}

	d.mapMayChange = true
	return d.linkJob(c.Job)
}

// GossipKeys replaces the gossip keys. There is one key, or two during a rotation. Nodes send with the
// first key and accept both. So a new key must be distributed in second position before it can move to
// the first.
type GossipKeys struct {
	Keys []cluster.Secret
	Job  *JobUpdate
}

type gossipKeysWire struct {
	Keys [][]byte   `json:"keys"`
	Job  *JobUpdate `json:"job,omitempty"`
}

func (c GossipKeys) wire() any {
	w := gossipKeysWire{Job: c.Job}
	for _, k := range c.Keys {
		w.Keys = append(w.Keys, k.Reveal())
	}
	return w
}

func (c *gossipKeysWire) apply(d *draft) error {
	if len(c.Keys) < 1 || len(c.Keys) > 2 {
		return badFormat("%d gossip keys, want 1 or 2", len(c.Keys))
	}
	for _, k := range c.Keys {
		if err := checkGossip(k); err != nil {
			return err
		}
	}

	known := slices.ContainsFunc(d.GossipKeys(), func(k cluster.Secret) bool { return bytes.Equal(k.Reveal(), c.Keys[0]) })
	if !known {
		return conflict("the first gossip key is one that no node has yet")
	}

	d.Gossip = cluster.NewSecret(c.Keys[0])
	d.GossipToo = cluster.Secret{}
	if len(c.Keys) == 2 {
		if bytes.Equal(c.Keys[0], c.Keys[1]) {
			return badFormat("one gossip key is listed twice")
		}
		d.GossipToo = cluster.NewSecret(c.Keys[1])
	}

	d.mapMayChange = true
	return d.linkJob(c.Job)
}

// GossipKeys returns the keys that nodes must accept. They send with the first.
func (s *State) GossipKeys() []cluster.Secret {
	if s.GossipToo.IsZero() {
		return []cluster.Secret{s.Gossip}
	}
	return []cluster.Secret{s.Gossip, s.GossipToo}
}

// gossipDigests returns the digests of the keys, from which nodes see which keys they
// need.
func (s *State) gossipDigests() []cluster.Digest {
	var out []cluster.Digest
	for _, k := range s.GossipKeys() {
		out = append(out, cluster.DigestOf(k.Reveal()))
	}
	return out
}

// renewSecrets is the part of a snapshot with the secrets of an unfinished renewal.
type renewSecrets struct {
	NextCAKey []byte `json:"next_ca_key,omitempty"`
	GossipToo []byte `json:"gossip_too,omitempty"`
}

func (s *State) revealRenewal() renewSecrets {
	out := renewSecrets{GossipToo: s.GossipToo.Reveal()}
	if s.CA.Next != nil {
		out.NextCAKey = s.CA.Next.Key.Reveal()
	}
	return out
}

func (s *State) takeRenewal(w renewSecrets) error {
	if len(w.GossipToo) > 0 {
		s.GossipToo = cluster.NewSecret(w.GossipToo)
	}
	if (s.CA.Next != nil) != (len(w.NextCAKey) > 0) {
		return errors.New("the key of the next CA is missing, or one too many")
	}
	if s.CA.Next != nil {
		s.CA.Next.Key = cluster.NewSecret(w.NextCAKey)
	}
	return nil
}
