package state_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// makeKnowingLab returns a cluster with the candidates 1 and 2, and the regular node 3.
func makeKnowingLab(t *testing.T) *statetest.Lab {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelKnownKeys})
	l.Add(2)
	l.Add(3)
	l.Promote(2)
	return l
}

// setSaltedSecret sets the secret db, and returns its salt.
func setSaltedSecret(l *statetest.Lab, value string) []byte {
	salt := fmt.Appendf(nil, "%0*d", grants.SaltSize, l.Index)
	l.Do(state.KindGrantValue, state.GrantValueChange{Kind: state.ValueSecret, Name: "db", Content: cluster.NewSecret(append(slices.Clone(salt), value...))})
	return salt
}

func demoteNode(l *statetest.Lab, i int) {
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
}

// TestReplacedSecretCannotBeGuessed: no part of the state keeps a replaced value, and only the confidential
// part of a snapshot has the salt that a test of a guess needs.
func TestReplacedSecretCannotBeGuessed(t *testing.T) {
	l := makeKnowingLab(t)
	salt := setSaltedSecret(l, "hunter2")
	demoteNode(l, 2)
	setSaltedSecret(l, "another")

	public, err := json.Marshal(l.S)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(public, base64.StdEncoding.AppendEncode(nil, salt)) {
		t.Error("the state's JSON has the salt")
	}

	i := slices.IndexFunc(l.S.KnownKeys, func(k state.KnownKey) bool { return k.Kind == state.KeySecret })
	if k := l.S.KnownKeys[i]; !bytes.Equal(k.Salt.Reveal(), salt) || k.Digest != grants.Commitment(salt, []byte("hunter2")) {
		t.Errorf("the record is %+v, want the salt and the digest of the replaced value", k)
	}
}

// TestRotationsDoNotDisplaceKnownValue: the records are bounded, and those of values that nobody has lost go
// first.
func TestRotationsDoNotDisplaceKnownValue(t *testing.T) {
	const rotations = 600
	l := makeKnowingLab(t)
	setSaltedSecret(l, "known")
	demoteNode(l, 2)
	for i := range rotations {
		setSaltedSecret(l, fmt.Sprint(i))
	}
	if n := len(l.S.KnownKeys); n >= rotations {
		t.Errorf("the state has %d records", n)
	}

	setSaltedSecret(l, "known")
	if l.S.Grants.Value(state.ValueSecret, "db").Exposed.IsZero() {
		t.Error("the value is not known again")
	}
}

// TestRecoveryRecordsHolders: node 3 became a candidate after the state from which the cluster is recovered.
func TestRecoveryRecordsHolders(t *testing.T) {
	l := makeKnowingLab(t)
	old := l.S
	l.Promote(3)

	var got []cluster.NodeID
	for _, k := range mustRecover(t, old, revival(l, 1)).ListKnownKeys() {
		for _, h := range k.Holders {
			got = append(got, h.Node)
		}
	}
	if want := []cluster.NodeID{statetest.ID(2), statetest.ID(3)}; !slices.Equal(slices.SortedFunc(slices.Values(got), state.CompareID), want) {
		t.Errorf("the CA's key is known to %v, want %v", got, want)
	}
}
