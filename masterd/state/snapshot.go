package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Values of a snapshot's first byte. The value depends on the feature level, so that a release that
// supports only level 1 refuses a snapshot from a higher level with a clear error.
const (
	snapshotFormat  = 1
	snapshotFormat2 = 2 // from feature level 2 on
	snapshotFormat3 = 3 // from feature level 3 on
	snapshotFormat4 = 4 // from feature level 4 on
	snapshotFormat5 = 5 // from feature level 5 on
	snapshotFormat6 = 6 // from feature level 7 on
)

func (s *State) snapshotFormat() byte {
	switch {
	case s.FeatureLevel >= LevelVerbatim:
		return snapshotFormat6
	case s.FeatureLevel >= LevelGrants:
		return snapshotFormat5
	case s.FeatureLevel >= LevelAnswers:
		return snapshotFormat4
	case s.FeatureLevel >= LevelSSH:
		return snapshotFormat3
	case s.FeatureLevel >= LevelSettings:
		return snapshotFormat2
	}
	return snapshotFormat
}

// snapshotWire is the state together with its secrets.
type snapshotWire struct {
	Format    int    `json:"format"`
	State     *State `json:"state"` // null before there is a cluster
	CAKey     []byte `json:"ca_key"`
	GossipKey []byte `json:"gossip_key"`

	SharedKeys [][]byte     `json:"shared_ssh_keys,omitempty"` // private halves, in the order of State.Shared
	RAPI       rapiSecrets  `json:"rapi,omitzero"`
	Renewal    renewSecrets `json:"renewal,omitzero"`
	Grants     grantSecrets `json:"grants,omitzero"`
	Salts      [][]byte     `json:"known_salts,omitempty"` // of the secrets in State.KnownKeys, in their order
}

// Format implements fmt.Formatter. It prints only a short description, because a state is
// large and contains secrets.
func (s *State) Format(f fmt.State, _ rune) {
	if s == nil {
		_, _ = io.WriteString(f, "state <nil>")
		return
	}
	_, _ = fmt.Fprintf(f, "state of %s at map %s (%d nodes, %d jobs)", s.Cluster.Name, s.Head().Version, len(s.Nodes), len(s.Jobs))
}

// EncodeSnapshot returns what WriteSnapshot writes.
func EncodeSnapshot(s *State) ([]byte, error) {
	var b bytes.Buffer
	if err := WriteSnapshot(&b, s); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// WriteSnapshot writes the state with its secrets to out. The caller must seal the result, or discard
// it after an error. Equal states have equal encodings.
func WriteSnapshot(out io.Writer, s *State) error {
	w := snapshotWire{Format: Format}
	if s.Founded() {
		w = snapshotWire{
			Format, s, s.CA.Key.Reveal(), s.Gossip.Reveal(),
			revealShared(s.Shared), s.RAPI.reveal(), s.revealRenewal(), s.Grants.reveal(), s.revealSalts(),
		}
	}

	size := 0
	write := func(piece []byte) error {
		size += len(piece)
		if size > MaxSnapshot {
			return cluster.Errorf(cluster.CodeTooLarge, "over the limit of %d bytes", MaxSnapshot)
		}
		_, err := out.Write(piece)
		return err
	}

	err := write([]byte{s.snapshotFormat()})
	if err == nil {
		err = w.encodePieces(write)
	}
	if err != nil {
		return fmt.Errorf("encode snapshot: %w", err)
	}
	return nil
}

// decodeSnapshotWire decodes the snapshot b, without checking the state's consistency. It returns an
// error if b needs a newer release.
func decodeSnapshotWire(b []byte) (w snapshotWire, err error) {
	if b[0] < snapshotFormat || b[0] > snapshotFormat6 {
		return w, cluster.NewerDataErrorf("format %d", b[0])
	}

	if err := w.decodeCanonical(b[1:]); err != nil {
		var head struct {
			// Read just the feature level, to tell a newer snapshot from a corrupt one: a higher level
			// may add fields without changing the format byte.
			State struct {
				FeatureLevel int `json:"feature_level"`
			} `json:"state"`
		}
		_ = json.Unmarshal(b[1:], &head) // if the level cannot be read, it stays zero
		return w, cmp.Or[error](cluster.CheckStoredFormat(b[1:], Format), cluster.CheckStoredLevel(head.State.FeatureLevel), cluster.Errorf(cluster.CodeBadFormat, "%v", err))
	}

	if w.Format != Format {
		return w, cluster.NewerDataErrorf("state format %d", w.Format)
	}
	if w.State == nil {
		return w, nil
	}
	return w, cluster.CheckStoredLevel(w.State.FeatureLevel)
}

// DecodeSnapshot decodes a snapshot and checks its consistency. The head of its chain
// must be the map that follows from the state.
func DecodeSnapshot(b []byte) (*State, error) {
	if len(b) == 0 || len(b) > MaxSnapshot {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "decode snapshot: %d bytes, want 1 to %d", len(b), MaxSnapshot)
	}
	w, err := decodeSnapshotWire(b)
	if err != nil {
		return nil, fmt.Errorf("decode snapshot: %w", err)
	}

	s := w.State
	if s == nil {
		if len(w.CAKey)+len(w.GossipKey)+len(w.SharedKeys)+len(w.RAPI.Hashes)+len(w.RAPI.Key)+
			len(w.Renewal.NextCAKey)+len(w.Renewal.GossipToo)+len(w.Grants.Keys)+len(w.Grants.Values)+len(w.Salts) > 0 {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "decode snapshot: keys without a cluster")
		}

		s = New()
		if s.snapshotFormat() != b[0] {
			return nil, cluster.Errorf(cluster.CodeBadFormat, "decode snapshot: format %d without a cluster", b[0])
		}
		return s, nil
	}

	if s.snapshotFormat() != b[0] {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "decode snapshot: format %d, and feature level %d", b[0], s.FeatureLevel)
	}

	s.CA.Key, s.Gossip = cluster.NewSecret(w.CAKey), cluster.NewSecret(w.GossipKey)
	err = errors.Join(s.takeShared(w.SharedKeys), s.RAPI.take(w.RAPI), s.takeRenewal(w.Renewal), s.takeGrants(w.Grants), s.takeSalts(w.Salts), s.restore())
	if err != nil {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "decode snapshot: %v", err)
	}
	return s, nil
}

// restore checks a decoded state and computes the derived fields.
func (s *State) restore() error {
	if !s.Founded() || s.Nodes == nil || s.Jobs == nil || s.JoinTokens == nil {
		return errors.New("the cluster or a table is missing")
	}
	if err := errors.Join(s.checkTables(), s.checkGrants(), s.checkRestarts()); err != nil {
		return err
	}
	if err := s.check(); err != nil {
		return err
	}
	if err := s.checkGanetiRecord(); err != nil {
		return err
	}

	head, err := s.checkChain()
	if err != nil {
		return err
	}

	s.deriveGrants(nil)
	if s.Grants != nil {
		s.Grants.trust = s.Grants.Trust().Digest()
	}

	m, roster, err := Derive(s, head.Issued)
	if err != nil {
		return err
	}
	if same, err := hasSameContent(m, head); err != nil || !same {
		return errors.Join(errors.New("the head of the chain is not what the state yields"), err)
	}

	s.headMap = head
	s.roster = roster
	s.index = indexJobs(s.Jobs)
	return nil
}

// checkChain checks the hashes and the order of the chain, and returns its newest map.
func (s *State) checkChain() (*candmap.Map, error) {
	var head *candmap.Map
	for i, e := range s.Chain {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil {
			return nil, fmt.Errorf("map %s: %w", e.Version, err)
		}

		if e.Hash != cluster.DigestOf(e.Payload) || m.At() != e.Version || m.Cluster != s.Cluster.UUID {
			return nil, fmt.Errorf("map %s is filed wrongly", e.Version)
		}
		if i > 0 && !e.Version.Newer(s.Chain[i-1].Version) {
			return nil, errors.New("the chain is not in order")
		}
		head = m
	}

	if head == nil {
		return nil, errors.New("the chain is empty")
	}
	return head, nil
}

func (s *State) checkTables() error {
	if len(s.Removed) > len(s.trimTombstones(s.Removed)) || s.NextJob < 1 {
		return errors.New("too many tombstones, or a bad job counter")
	}
	for id, j := range s.Jobs {
		if j == nil || j.ID != id || id < 1 || id >= s.NextJob || !j.Status.Valid() ||
			len(j.OpStatus) != len(j.Ops) || len(j.OpResult) != len(j.Ops) || len(j.Log) != len(j.Ops) {
			return fmt.Errorf("job %d is not well formed", id)
		}
	}
	if v := s.LastVerify; v != nil && (s.FeatureLevel < LevelLastVerify || v.Job < 1 || v.Job >= s.NextJob) {
		return errors.New("the last verify is not well formed")
	}
	return s.JoinTokens.Validate()
}
