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

// RecordState is the state of an admission record.
type RecordState string

// The states. pki/README.rst shows which follows which.
const (
	RecordOpen    RecordState = "open"
	RecordBound   RecordState = "bound"
	RecordSpent   RecordState = "spent"
	RecordRevoked RecordState = "revoked"
)

// Record is what the cluster keeps about a join token. It is a value: its
// methods return the next record and do not change this one.
type Record struct {
	ID        cluster.UUID      `json:"id"`
	Name      cluster.Name      `json:"name"`
	Addresses []netip.Addr      `json:"addresses,omitempty"` // from which the request may come; empty: any
	PublicKey ed25519.PublicKey `json:"public_key"`
	Created   time.Time         `json:"created"`
	Expires   time.Time         `json:"expires"`
	State     RecordState       `json:"state"`
	Bound     cluster.Digest    `json:"bound,omitzero"` // pin of the node's identity key
	Node      cluster.NodeID    `json:"node"`           // the UUID that the node will have
	Actor     string            `json:"actor"`          // who asked for it

	Wishes // from feature level 2 on

	Remote bool `json:"remote,omitempty"` // somebody asked for it over the remote API; from feature level 5 on

	Tags []string `json:"tags,omitempty"` // that the node gets, sorted; from feature level 7 on

	Person string `json:"person,omitempty"` // behind the actor, if known; from feature level 8 on
}

// Wishes are settings that the administrator chose for the new node, besides its
// name. The node decides what is not set, and cannot change what is.
type Wishes struct {
	Secondary     netip.Addr `json:"secondary,omitzero"` // its second address
	SSHPort       uint16     `json:"ssh_port,omitempty"`
	MasterCapable *bool      `json:"master_capable,omitempty"`
	VMCapable     *bool      `json:"vm_capable,omitempty"`
}

// Any reports whether anything is set.
func (w Wishes) Any() bool { return w != Wishes{} }

// Apply returns the addresses and ports of the node, with those that are set in
// place of its own.
func (w Wishes) Apply(addrs []netip.Addr, ports cluster.Ports) ([]netip.Addr, cluster.Ports) {
	if w.Secondary.IsValid() && !slices.Contains(addrs, w.Secondary) && len(addrs) > 0 {
		addrs = slices.Insert(slices.Clone(addrs), 1, w.Secondary)
	}
	if w.SSHPort != 0 {
		ports.SSH = w.SSHPort
	}
	return addrs, ports
}

// RecordSpec says which node to admit.
type RecordSpec struct {
	Name      cluster.Name
	Addresses []netip.Addr
	Node      cluster.NodeID // of a node that is added again; zero: a new UUID
	TTL       time.Duration  // zero: DefaultTTL
	Actor     string
	Tags      []string // sorted
	Wishes
}

// NewRecord makes an open record, and the seed for its join token. The
// cluster does not keep the seed.
func NewRecord(spec RecordSpec, now time.Time) (Record, cluster.Secret, error) {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed) // never fails since Go 1.24
	pub, _ := ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey)

	ttl := spec.TTL
	if ttl == 0 {
		ttl = DefaultTTL
	}

	created := now.UTC().Truncate(time.Second)
	r := Record{
		ID:        cluster.NewUUID(),
		Name:      spec.Name,
		Addresses: slices.Clone(spec.Addresses),
		PublicKey: pub,
		Created:   created,
		Expires:   created.Add(ttl),
		State:     RecordOpen,
		Node:      spec.Node,
		Actor:     spec.Actor,
		Wishes:    spec.Wishes,
		Tags:      slices.Clone(spec.Tags),
	}
	if r.Node.IsZero() {
		r.Node = cluster.NewUUID()
	}

	if err := r.Validate(); err != nil {
		return Record{}, cluster.Secret{}, err
	}
	return r, cluster.NewSecret(seed), nil
}

// Validate checks a record that was decoded.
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

// validateState checks that the record has a bound key if and only if its state
// requires one. A revoked record may have one or not.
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

// Check returns an error unless a request from remote, with this name and this key,
// may be admitted now. The caller has checked the proof of the seed before, so only
// somebody who has the string gets these answers. Check changes nothing; Bind does,
// and checks again.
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

// allows reports whether a request may come from remote. A listener for both IPv4
// and IPv6 reports IPv4 peers as IPv6.
func (r Record) allows(remote netip.Addr) bool { return r.Allows(remote.Unmap().WithZone("")) }

// Allows reports whether the node may have an address.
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

// Bind binds the record to the key, or returns why it cannot. The same key may bind
// again, since the node may have missed the reply.
func (r Record) Bind(now time.Time, name cluster.Name, remote netip.Addr, key cluster.Digest) (Record, error) {
	if err := r.Check(now, name, remote, key); err != nil {
		return r, err
	}
	r.State, r.Bound = RecordBound, key
	return r, nil
}

// Spend ends the record when the identity certificate is used for the first time;
// key is the pin of that certificate. A spent record does not change: the node may
// have renewed its key since. An expired record can be spent, because its
// certificate has been issued.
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

// Revoke makes the string useless. It returns an error if the node has joined with
// it: then the node must be removed.
func (r Record) Revoke() (Record, error) {
	if r.State == RecordSpent {
		return r, cluster.Errorf(cluster.CodeConflict, "node %s has joined with this join token", r.Name).
			WithHint("To undo that, remove the node: gnt-node remove %s", r.Name)
	}
	r.State = RecordRevoked
	return r, nil
}

// keepUntil returns when the record can be deleted. A bound one is needed until its
// identity certificate has expired.
func (r Record) keepUntil() time.Time {
	if r.State == RecordBound {
		return r.Expires.Add(LifetimeNode)
	}
	return r.Expires.Add(retention)
}
