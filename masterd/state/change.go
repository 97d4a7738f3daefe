package state

import (
	"fmt"
	"reflect"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/safetext"
)

// LevelHistory is the feature level from which every candidate logs the history of changes. From this level
// on, a command carries all that its audit events need, and a job stores its reason.
const LevelHistory = 15

// The command that creates a cluster has this index in the raft log, and this actor.
const (
	GenesisIndex = 1
	GenesisActor = "gnt-cluster init"
)

// Change describes a command that a replica has applied. Its states are immutable, so another goroutine
// may read it later.
type Change struct {
	Before, After *State // equal if the command was refused
	Command       Command
	Result        Result
	Index         uint64 // the index of the command's entry in the raft log

	body body // nil if the command was refused
}

// Format implements fmt.Formatter. It omits the states and the body, which may contain secrets.
func (c Change) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "entry %d: %v", c.Index, c.Command)
}

// DescribeBody returns the body of a successful command, in the type that Propose takes. Of a body with secrets,
// it returns only the members that say what the command is about, or nil if there are none.
func (c Change) DescribeBody() any {
	switch b := c.body.(type) {
	case nil, *genesisWire, *gossipWire, *gossipKeysWire, *sharedWire, *caWire, *rapiCertWire:
		return nil
	case *rapiUserWire:
		return RAPIUserChange{Name: b.Name}
	case *grantsWire:
		return GrantsChange{}
	case *grantValueWire:
		return GrantValueChange{Kind: b.Kind, Name: b.Name}
	case *authoritiesWire:
		return AuthoritiesChange{Step: b.Step, Only: b.Only}
	}
	return reflect.ValueOf(c.body).Elem().Interface()
}

// IdentifyEpoch returns the hash of the map that began the present epoch. It tells apart the raft logs of
// different clusters and epochs, and also those of two recoveries that have chosen the same number.
func (s *State) IdentifyEpoch() cluster.Digest {
	epoch := s.Head().Version.Epoch
	if i := slices.IndexFunc(s.Chain, func(e ChainEntry) bool { return e.Version.Epoch == epoch }); i >= 0 {
		return s.Chain[i].Hash
	}
	return cluster.Digest{}
}

// setOrigin copies the person, the address and the reason from meta to c, cut to their limits.
func (c *Command) setOrigin(meta Meta) {
	c.Person = safetext.CutToValidUTF8(meta.Person, MaxActor)
	c.Address = safetext.CutToValidUTF8(meta.Address, MaxActor)
	c.Reason = safetext.CutToValidUTF8(meta.Reason, MaxReason)
}

func (c *Command) hasOrigin() bool { return c.Person != "" || c.Address != "" || c.Reason != "" }

// fitOrigin returns an error if c cannot be encoded. A command is never refused for the size of its
// reason, address or person: fitOrigin first drops these, in that order.
func (c *Command) fitOrigin() error {
	_, err := EncodeCommand(*c)
	for _, text := range []*string{&c.Reason, &c.Address, &c.Person} {
		if err != nil && *text != "" {
			*text = ""
			_, err = EncodeCommand(*c)
		}
	}
	return err
}
