package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// RecordState is the stage that a join token's Record has reached in its life cycle.
type RecordState string

// Values of RecordState. A record starts open, is bound to the key of the first node that uses the join
// token, and is spent when that node first uses its certificate. An open or bound record can be
// revoked. See pki/README.rst.
const (
	RecordOpen    RecordState = "open"
	RecordBound   RecordState = "bound"
	RecordSpent   RecordState = "spent"
	RecordRevoked RecordState = "revoked"
)

// Record is the data that the cluster stores about one join token. Methods that change its state return an
// updated copy and leave the receiver unchanged.
type Record struct {
	ID        cluster.UUID      `json:"id"`
	Name      cluster.Name      `json:"name"`
	Addresses []netip.Addr      `json:"addresses,omitempty"` // allowed sources of the join request; empty allows any
	PublicKey ed25519.PublicKey `json:"public_key"`
	Created   time.Time         `json:"created"`
	Expires   time.Time         `json:"expires"`
	State     RecordState       `json:"state"`
	Bound     cluster.Digest    `json:"bound,omitzero"` // hash of the identity key of the node that used the token
	Node      cluster.NodeID    `json:"node"`           // UUID that the joining node will get
	Actor     string            `json:"actor"`          // who requested the join token

	// NodeOptions holds the administrator's settings for the new node. It requires feature level 2.
	NodeOptions

	// Remote is true if the join token was requested over the remote API. It is recorded from feature
	// level 5 on.
	Remote bool `json:"remote,omitempty"`

	// Tags is the sorted list of tags that the node gets when it joins. It requires feature level 7.
	Tags []string `json:"tags,omitempty"`

	// Person is the person on whose behalf Actor requested the join token, if known. It is recorded
	// from feature level 8 on.
	Person string `json:"person,omitempty"`
}

// NodeOptions holds the optional settings that the administrator chose for a new node when creating the
// node's join token. A field that is set overrides the value that the node reports. For an unset field,
// the node's own value applies.
type NodeOptions struct {
	Secondary     netip.Addr `json:"secondary,omitzero"` // the node's secondary IP address
	SSHPort       uint16     `json:"ssh_port,omitempty"`
	MasterCapable *bool      `json:"master_capable,omitempty"`
	VMCapable     *bool      `json:"vm_capable,omitempty"`
}

// Any reports whether any field of w is set.
func (w NodeOptions) Any() bool { return w != NodeOptions{} }

// Apply merges w into the addresses and ports that a joining node reported, and returns the result. If
// set, w.Secondary is inserted as the second address unless it is already listed, and w.SSHPort
// replaces the SSH port.
func (w NodeOptions) Apply(addrs []netip.Addr, ports cluster.Ports) ([]netip.Addr, cluster.Ports) {
	if w.Secondary.IsValid() && !slices.Contains(addrs, w.Secondary) && len(addrs) > 0 {
		addrs = slices.Insert(slices.Clone(addrs), 1, w.Secondary)
	}
	if w.SSHPort != 0 {
		ports.SSH = w.SSHPort
	}
	return addrs, ports
}

// RecordSpec describes the node for which NewRecord creates a join token.
type RecordSpec struct {
	Name      cluster.Name
	Addresses []netip.Addr
	Node      cluster.NodeID // UUID of a node being re-added; zero generates a new UUID
	TTL       time.Duration  // lifetime of the token; zero means DefaultTTL
	Actor     string
	Tags      []string // tags for the new node, sorted
	NodeOptions
}

// NewRecord creates the record for a new join token, in state RecordOpen. It also returns the secret
// seed to put into the token. The cluster keeps only the public key derived from the seed.
func NewRecord(spec RecordSpec, now time.Time) (Record, cluster.Secret, error) {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // never fails
	pub, _ := ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)

	ttl := spec.TTL
	if ttl == 0 {
		ttl = DefaultTTL
	}

	created := now.UTC().Truncate(time.Second)
	r := Record{
		ID:          cluster.NewUUID(),
		Name:        spec.Name,
		Addresses:   slices.Clone(spec.Addresses),
		PublicKey:   pub,
		Created:     created,
		Expires:     created.Add(ttl),
		State:       RecordOpen,
		Node:        spec.Node,
		Actor:       spec.Actor,
		NodeOptions: spec.NodeOptions,
		Tags:        slices.Clone(spec.Tags),
	}
	if r.Node.IsZero() {
		r.Node = cluster.NewUUID()
	}

	if err := r.Validate(); err != nil {
		return Record{}, cluster.Secret{}, err
	}
	return r, cluster.NewSecret(seed), nil
}

// Validate returns an error if r is malformed. Call it after decoding a record.
func (r Record) Validate() error {
	if err := r.validate(); err != nil {
		return fmt.Errorf("check admission record: %w", err)
	}
	return nil
}

func (r Record) validate() error {
	if r.ID.IsZero() || r.Node.IsZero() {
		return errors.New("a UUID is missing")
	}
	if _, err := cluster.ParseName(string(r.Name)); err != nil {
		return err
	}

	if err := checkAddresses(r.Addresses); err != nil {
		return err
	}
	if r.Secondary.IsValid() {
		if err := checkAddresses([]netip.Addr{r.Secondary}); err != nil {
			return err
		}
	}

	if ttl := r.Expires.Sub(r.Created); ttl < MinTTL || ttl > MaxTTL {
		return fmt.Errorf("valid for %s, want %s to %s", ttl, MinTTL, MaxTTL)
	}
	if len(r.Actor) > maxActor {
		return fmt.Errorf("the actor has more than %d bytes", maxActor)
	}

	if err := r.validateState(); err != nil {
		return err
	}
	return checkEd25519(r.PublicKey)
}

// validateState checks that r.Bound is consistent with r.State. It must be unset in an open record and
// set in a bound or spent record. A revoked record may have either.
func (r Record) validateState() error {
	switch r.State {
	case RecordRevoked:
		return nil
	case RecordOpen:
		if r.Bound.IsZero() {
			return nil
		}
	case RecordBound, RecordSpent:
		if !r.Bound.IsZero() {
			return nil
		}
	default:
		return errors.New("unknown state")
	}
	return fmt.Errorf("the state %s and the bound key do not match", r.State)
}

// Check returns nil if the record allows a node to join at the given time, with the given name, source
// address and key. The caller must first verify with CheckProof that the node holds the join token, so
// that nobody else sees the detailed errors. Check changes nothing; Bind repeats the check and updates
// the record.
func (r Record) Check(now time.Time, name cluster.Name, remote netip.Addr, key cluster.Digest) error {
	switch {
	case key.IsZero():
		return cluster.Errorf(cluster.CodeBadFormat, "admission request without a key")
	case r.State == RecordRevoked:
		return r.revoked()
	case name != r.Name:
		return cluster.Errorf(cluster.CodeTokenNodeMismatch, "this join token is for node %s, not for %s", r.Name, name).
			WithHint("Use it on %s, or make one for %s: gnt-node add %s", r.Name, name, name)
	case !r.allows(remote):
		return cluster.Errorf(cluster.CodeTokenNodeMismatch, "this join token is bound to addresses %v; the request came from %s", r.Addresses, remote).
			WithHint("Join from one of these addresses, or make a token with the right one: gnt-node add %s --address ADDRESS", r.Name)
	case r.State == RecordSpent:
		return r.used("node %s has joined with this join token, and each token works only once", r.Name)
	case r.State == RecordBound && key != r.Bound:
		return r.used("this join token was already used with another key")
	case !now.Before(r.Expires):
		return cluster.Errorf(cluster.CodeTokenExpired, "this join token expired at %s", r.Expires.Format(time.RFC3339)).
			WithHint("Make a new one on the master: gnt-node add %s", r.Name)
	case r.State != RecordOpen && r.State != RecordBound:
		return cluster.Errorf(cluster.CodeInternal, "admission record in an unknown state")
	}
	return nil
}

// allows reports whether a join request may come from the given address. It unmaps the address first,
// because a dual-stack listener reports IPv4 peers as IPv4-mapped IPv6 addresses.
func (r Record) allows(remote netip.Addr) bool { return r.Allows(remote.Unmap().WithZone("")) }

// Allows reports whether the joining node may use address a. Any address is allowed if r.Addresses is
// empty.
func (r Record) Allows(a netip.Addr) bool {
	return len(r.Addresses) == 0 || (a.IsValid() && a == r.Secondary) || slices.Contains(r.Addresses, a)
}

func (r Record) used(format string, args ...any) error {
	return cluster.Errorf(cluster.CodeTokenUsed, format, args...).
		WithHint("If you did not do that, somebody else has the token: remove the node with gnt-node remove %s. "+
			"Otherwise make a new token: gnt-node add %s", r.Name, r.Name)
}

func (r Record) revoked() error {
	return cluster.Errorf(cluster.CodeTokenUnknown, "this join token was revoked").
		WithHint("Make a new one on the master: gnt-node add %s", r.Name)
}

// Bind returns a copy of r that reserves the join token for the given key, or an error if Check refuses
// the request. Binding the same key again succeeds, because the node may have missed the first reply.
func (r Record) Bind(now time.Time, name cluster.Name, remote netip.Addr, key cluster.Digest) (Record, error) {
	if err := r.Check(now, name, remote, key); err != nil {
		return r, err
	}
	r.State, r.Bound = RecordBound, key
	return r, nil
}

// Spend returns a copy of r that marks the join token as used up. It is called when the new node first
// uses its identity certificate. The parameter key is the hash of that certificate's public key.
//
// If the token is already used up, the hash is not checked, because the node may have renewed its key
// in the meantime. Spend also accepts an expired token, because the certificate has already been
// issued.
func (r Record) Spend(key cluster.Digest) (Record, error) {
	switch {
	case r.State == RecordSpent:
		return r, nil
	case r.State == RecordRevoked:
		return r, r.revoked()
	case r.State != RecordBound:
		return r, cluster.Errorf(cluster.CodeConflict, "no key is bound to admission record %s", r.ID)
	case key != r.Bound:
		return r, r.used("this join token was used with another key")
	}
	r.State = RecordSpent
	return r, nil
}

// Revoke returns a copy of r that marks the join token as revoked. It fails if a node has already
// joined with the token; that node must be removed instead.
func (r Record) Revoke() (Record, error) {
	if r.State == RecordSpent {
		return r, cluster.Errorf(cluster.CodeConflict, "node %s has joined with this join token", r.Name).
			WithHint("If somebody else has used the token, or to undo the join, remove the node: gnt-node remove %s", r.Name)
	}
	r.State = RecordRevoked
	return r, nil
}

// keepUntil returns the time at which r may be deleted. A record in state RecordBound is needed until
// the identity certificate issued for it has expired.
func (r Record) keepUntil() time.Time {
	if r.State == RecordBound {
		return r.Expires.Add(LifetimeNode)
	}
	return r.Expires.Add(retention)
}
