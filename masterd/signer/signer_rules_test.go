package signer

import (
	"bytes"
	"crypto/ed25519"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestG3ReplacedMapIsNotSigned, except at a level at which a master may still have to publish it.
func TestG3ReplacedMapIsNotSigned(t *testing.T) {
	for level, want := range map[int]cluster.Code{state.LevelLeaders - 1: "", state.LevelLeaders: cluster.CodeMapOlder} {
		lab := statetest.New(t)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelLeaders})
		lab.Now = lab.Now.Add(time.Hour)
		lease(lab, 60)
		misdated := lab.S.Head()
		lab.Now = lab.Now.Add(-time.Hour)
		lease(lab, 90)
		lab.S.FeatureLevel = level

		k := newVoterKit(t, lab)
		k.now = lab.Now.Add(time.Hour)
		if _, err := k.askMap(misdated); cluster.CodeOf(err) != want {
			t.Errorf("level %d: got %v, want the code %q", level, err, want)
		}
	}
}

// TestG3LogLosesTheSignedMap: the log can change between the lookup of a map and its record.
func TestG3LogLosesTheSignedMap(t *testing.T) {
	lab := statetest.New(t)
	signed := lastSigned{cluster.Version{Epoch: 1, Version: 5}, cluster.DigestOf([]byte("signed"))}

	for version, want := range map[uint64]cluster.Code{4: cluster.CodeMapFork, 5: cluster.CodeMapFork, 6: ""} {
		k := newVoterKit(t, lab)
		k.last = signed
		err := k.recordSigning(state.ChainEntry{Version: cluster.Version{Epoch: 1, Version: version}})
		if cluster.CodeOf(err) != want {
			t.Errorf("another map %d after map 5: got %v, want the code %q", version, err, want)
		}
	}
}

func TestListedKeySignsFirst(t *testing.T) {
	k := newVoterKit(t, statetest.New(t))
	listed := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	m := &candmap.Map{Candidates: []candmap.Candidate{
		{UUID: statetest.ID(2), Signing: candmap.PublicHalf(k.key)},
		{UUID: statetest.ID(1), Signing: candmap.PublicHalf(listed)},
	}}

	got := k.orderKeys([]ed25519.PrivateKey{k.key, listed}, m)
	if len(got) != 2 || !got[0].Equal(listed) || !got[1].Equal(k.key) {
		t.Errorf("got the keys %x, want %x and %x", got, listed, k.key)
	}
}
