package state

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Derive computes the next candidate map from s, and the roster whose hash the map contains. Every
// replica derives the map again, and refuses a command that carries a different map. So the result must
// depend on the arguments alone, and be the same in every release that supports the state's feature
// level.
func Derive(s *State, issued time.Time) (*candmap.Map, *candmap.Roster, error) {
	if !s.Founded() {
		return nil, nil, errors.New("derive map: there is no cluster")
	}

	nodes := make([]candmap.RosterNode, 0, len(s.Nodes))
	for _, n := range s.Nodes {
		entry := n.rosterNode()
		entry.Grants = s.rosterGrants(n)
		nodes = append(nodes, entry)
	}
	roster, err := s.roster.Next(nodes, s.deriveSettings())
	if err != nil {
		return nil, nil, fmt.Errorf("derive map: %w", err)
	}

	head := s.Head()
	m := &candmap.Map{
		Cluster:  s.Cluster.UUID,
		Epoch:    max(head.Version.Epoch, 1),
		Version:  head.Version.Version + 1,
		Previous: head.Hash,
		Issued:   candmap.Stamp(issued),
		Master:   s.Master,
		Roster:   roster.Hash(),
		Recovery: s.Recovery,
	}

	for _, n := range s.Candidates() {
		m.Candidates = append(m.Candidates, n.candidate())
	}
	m.People = s.people()
	s.addScopes(m)

	s.Params.writeToMap(m, s.FeatureLevel)
	m.ChooseFormat()
	return m, roster, nil
}

// deriveSettings returns the cluster settings to publish in the roster. It returns nil below feature
// level LevelSettings, because some nodes could not read them.
func (s *State) deriveSettings() *candmap.Settings {
	if s.FeatureLevel < LevelSettings {
		return nil
	}

	out := &candmap.Settings{Name: s.Cluster.Name, Address: s.Params.MasterAddress}
	if s.FeatureLevel >= LevelSSH {
		out.SSH = new(s.Params.SSH())
		out.CA = s.CA.Roots()
		out.Gossip = s.gossipDigests()
	}
	if s.FeatureLevel >= LevelPeople {
		s.setAccess(out)
	}
	out.Grants = s.Grants.trustDigest()
	return out
}

// encodeContent encodes m with fixed values for its epoch, version, predecessor and date, so that the
// contents of two maps can be compared.
func encodeContent(m *candmap.Map) ([]byte, error) {
	c := *m
	c.Epoch = 1
	c.Version = 1
	c.Previous = cluster.Digest{}
	c.Issued = minTime
	return c.Encode()
}

// hasSameContent reports whether two maps are equal apart from their epoch, version, predecessor and
// date.
func hasSameContent(a, b *candmap.Map) (bool, error) {
	x, err := encodeContent(a)
	if err != nil {
		return false, err
	}
	y, err := encodeContent(b)
	return bytes.Equal(x, y), err
}

// check checks the consistency of the whole state.
func (s *State) check() error {
	if err := s.Params.check(); err != nil {
		return err
	}

	if len(s.Nodes) > MaxNodes {
		return fmt.Errorf("more than %d nodes", MaxNodes)
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.Nodes), CompareID) {
		if s.Nodes[id] == nil || s.Nodes[id].UUID != id {
			return fmt.Errorf("node %s is filed under another UUID", id)
		}
		if err := s.Nodes[id].check(); err != nil {
			return err
		}
		if len(s.Nodes[id].Tags) > s.MaxTags() {
			return fmt.Errorf("node %s: more than %d tags", s.Nodes[id].Name, s.MaxTags())
		}
	}

	if m := s.Nodes[s.Master]; m == nil || !m.listed() {
		return errors.New("the master is not a master candidate")
	}
	if n := len(s.Voters()); n%2 == 0 || n > candmap.MaxVoters {
		return fmt.Errorf("%d voters: want an odd number up to %d", n, candmap.MaxVoters)
	}

	if err := errors.Join(s.checkCA(), s.checkAdmins()); err != nil {
		return err
	}
	return checkShared(s.Shared)
}
