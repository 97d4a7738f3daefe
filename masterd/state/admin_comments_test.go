package state_test

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	_ "rolekey/tests/harness/seeded"
)

func TestKeyCommentsNeedTheirLevel(t *testing.T) {
	l := people(t)
	a := state.Admin{Name: "alice", SSH: []cluster.SSHKey{statetest.SSHKey(9, "alice")}, Comments: map[string]string{"SHA256:x": "the laptop"}}
	if err := set(l, a); err == nil || !strings.Contains(err.Error(), "feature level 7") {
		t.Errorf("at level 4: %v", err)
	}
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelVerbatim})
	if err := set(l, a); err != nil || bytes.Contains(l.S.Head().Payload, []byte("laptop")) {
		t.Errorf("%v, map %s", err, l.S.Head().Payload)
	}
	a.Comments = map[string]string{"SHA256:x": strings.Repeat("x", state.MaxKeyComment+1)}
	if err := set(l, a); err == nil {
		t.Error("a long comment is stored")
	}
}

func TestCleanKeyComment(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		got := state.CleanKeyComment(rapid.StringN(0, 200, -1).Draw(t, "text") + string(rapid.SliceOf(rapid.Byte()).Draw(t, "bytes")))
		if len(got) > state.MaxKeyComment || !utf8.ValidString(got) || safetext.Line(got) != got || state.CleanKeyComment(got) != got {
			t.Fatalf("%q", got)
		}
	})
}
