package noded

import (
	"bytes"
	"context"
	"os"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/rolekeys"
	"rolekey/pki"
	"rolekey/rpc"
)

// keyGuard lets masterd replace a candidate's keys only after the matching map, roster and CA
// certificates have been saved. Without this guard, a full disk could prevent the saving, and masterd
// would still destroy the old keys. After a restart, the candidate would then load a map that lists
// only its destroyed keys.
type keyGuard struct {
	rolekeys.Masterd
	m *member
}

// CreateKeys implements rolekeys.Masterd. On a candidate, it fails with CodeBusy while the map, the CA
// certificates or (during a renewal) the roster still need to be saved. The master retries after that
// error.
func (g keyGuard) CreateKeys(ctx context.Context, r rpc.LocalKeysRequest) (rpc.CandidateKeys, error) {
	unsaved := ""
	switch v := g.m.view(); {
	case !g.m.candidate(v):
	case !g.isEntrySaved(v):
		unsaved = "map " + v.At().String()
	case !g.areRootsSaved():
		unsaved = g.m.cfg.Paths.CACert()
	case len(v.Map.Candidate(g.m.id.Node).Client) > 1 && !g.isRosterSaved(v): // several certificates mean a renewal is in progress
		unsaved = "the roster"
	}
	if unsaved != "" {
		return rpc.CandidateKeys{}, cluster.Errorf(cluster.CodeBusy, "this candidate keeps its keys until it has saved %s", unsaved).
			WithHint("check whether its disk is full")
	}

	return g.Masterd.CreateKeys(ctx, r)
}

// isEntrySaved reports whether the map on disk agrees with v about this candidate's keys.
func (g keyGuard) isEntrySaved(v *candmap.View) bool {
	if g.m.keeper.Ack().Durable {
		return true
	}
	saved := candmap.ReadStoredMaps(g.m.cfg.Paths.MapDir(), 0)
	return len(saved) > 0 && !listsOtherKeys(saved[0], v.Map.Candidate(g.m.id.Node))
}

// listsOtherKeys reports whether m lists candidate c with different certificates or a different signing
// key.
func listsOtherKeys(m *candmap.Map, c *candmap.Candidate) bool {
	return slices.ContainsFunc(m.Candidates, func(listed candmap.Candidate) bool {
		hasSameKeys := slices.Equal(listed.Client, c.Client) && bytes.Equal(listed.Signing, c.Signing)
		return listed.UUID == c.UUID && !hasSameKeys
	})
}

// areRootsSaved reports whether the CA certificates on disk match those that this node currently
// trusts.
func (g keyGuard) areRootsSaved() bool {
	text, err := os.ReadFile(g.m.cfg.Paths.CACert())
	if err != nil {
		return false
	}
	saved, err := pki.ParseRoots(text)
	return err == nil && bytes.Equal(saved.Encode(), g.m.certs.Roots().Encode())
}

// isRosterSaved reports whether v's roster is safely on disk. It compares only the roster's hash with
// the hash on disk. That is enough, because a candidate syncs the roster's files before writing the
// hash.
func (g keyGuard) isRosterSaved(v *candmap.View) bool {
	saved, err := candmap.OpenFileStore(g.m.cfg.Paths.MapDir()).Load()
	return err == nil && v.Complete() && saved.Roster == v.Roster.Hash()
}
