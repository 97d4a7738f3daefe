package state_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// TestG4RecoverKeepsScopeWithoutKeys: dana has given up her SSH keys since the older state, and
// gets one after the recovery.
func TestG4RecoverKeepsScopeWithoutKeys(t *testing.T) {
	for tag, want := range map[string]string{"db": "45", "web": ""} {
		l := newDatabaseLab(t)
		l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{
			Name: "dana", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("dana")), NotAfter: l.Now.Add(time.Hour),
		})
		old := l.S
		setPerson(l, state.Admin{Name: "dana", Scope: &state.Scope{Tags: []string{tag}}})
		l.S = mustDecode(t, snapshot(t, mustRecover(t, old, revival(l, 1))))
		if l.S.Admin("dana") == nil {
			t.Fatalf("tag:%s: dana has no record", tag)
		}
		a := *l.S.Admin("dana")
		a.SSH = keysOf("d2")
		if setPerson(l, a); listRootNodes(l.S.HeadMap(), "dana") != want {
			t.Errorf("tag:%s: root on %q, want %q", tag, listRootNodes(l.S.HeadMap(), "dana"), want)
		}
	}
}

func TestRecoverDropsKeysOfInterruptedApply(t *testing.T) {
	l := staffed(t, state.LevelScopes)
	op := json.RawMessage(`{"OP_ID":"OP_CLUSTER_ADMIN_APPLY","people":[{"name":"dana"}]}`)
	l.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{op}, Summary: []string{"CLUSTER_ADMIN_APPLY"}})
	if got := mustRecover(t, l.S, revival(l, 1)).Jobs[1].Ops[0]; strings.Contains(string(got), "people") {
		t.Errorf("the job keeps %s", got)
	}
}
