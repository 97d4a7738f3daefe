package state_test

import (
	"bytes"
	"reflect"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// describeRestarts gives all nodes one grant for each unit.
func describeRestarts(l *statetest.Lab, units ...string) {
	var c grants.Config
	for _, name := range units {
		c.Grants = append(c.Grants, grants.Grant{Name: name, To: []string{grants.ToAll}, Secret: "token", Restart: name + ".service"})
	}
	describe(l, c)
}

func newRestartLab(t *testing.T) *statetest.Lab {
	l := granting(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelServices})
	describeRestarts(l, "etcd", "redis")
	return l
}

func makePermit(unit string, node int, after uint64) state.RestartPermitChange {
	return state.RestartPermitChange{Unit: unit, Node: statetest.ID(node), After: after}
}

func TestRestartTurns(t *testing.T) {
	l := newRestartLab(t)
	version := l.S.Head().Version
	l.Do(state.KindRestartPermit, makePermit("redis.service", 3, 0))
	l.Do(state.KindRestartPermit, makePermit("etcd.service", 2, 0))
	before := l.S
	l.Do(state.KindRestartPermit, makePermit("etcd.service", 1, 1))
	if got := l.S.FindRestarts("etcd.service").Permit; got != (state.RestartPermit{Number: 2, Node: statetest.ID(1), Since: l.Now}) {
		t.Errorf("%+v", got)
	}
	if before.FindRestarts("etcd.service").Permit.Node != statetest.ID(2) || l.S.Head().Version != version {
		t.Error("a turn changed an earlier state, or made a map")
	}
	describeRestarts(l, "etcd")
	l.Do(state.KindRestartPermit, makePermit("etcd.service", 2, 2))
	if len(l.S.Restarts) != 1 {
		t.Errorf("the record of a unit without a grant stays: %+v", l.S.Restarts)
	}
}

func TestRestartRefusals(t *testing.T) {
	l := newRestartLab(t)
	l.Do(state.KindRestartPermit, makePermit("etcd.service", 1, 0))
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	for want, changes := range map[cluster.Code][]state.RestartPermitChange{
		cluster.CodeConflict:  {makePermit("etcd.service", 2, 0)},
		cluster.CodeForbidden: {makePermit("sshd.service", 2, 0), makePermit("", 2, 0), makePermit("etcd.service", 3, 1), makePermit("etcd.service", 9, 1)},
	} {
		for _, c := range changes {
			if _, err := l.Try(state.KindRestartPermit, c); cluster.CodeOf(err) != want {
				t.Errorf("%+v: %v, want %s", c, err, want)
			}
		}
	}
	if _, err := l.Try(state.KindRestartOverride, state.RestartOverrideChange{Unit: "sshd.service"}); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("an override for another unit: %v", err)
	}
}

func TestRestartsNeedTheirLevel(t *testing.T) {
	l := granting(t)
	_, permit := l.Try(state.KindRestartPermit, makePermit("etcd.service", 1, 0))
	_, override := l.Try(state.KindRestartOverride, state.RestartOverrideChange{Unit: "etcd.service"})
	if cluster.CodeOf(permit) != cluster.CodeConflict || cluster.CodeOf(override) != cluster.CodeConflict {
		t.Errorf("%v; %v", permit, override)
	}
	if b, err := state.EncodeSnapshot(l.S); err != nil || bytes.Contains(b, []byte(`"restarts"`)) {
		t.Errorf("an earlier release cannot read the snapshot: %v", err)
	}
}

func TestRestartsInSnapshot(t *testing.T) {
	l := newRestartLab(t)
	l.Do(state.KindRestartPermit, makePermit("etcd.service", 2, 0))
	l.Do(state.KindRestartOverride, state.RestartOverrideChange{Unit: "redis.service", Override: state.RestartOverride{
		Due: []state.DueRestart{{Node: statetest.ID(1), Since: 7}}, Ignored: []cluster.NodeID{statetest.ID(3)},
	}})
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(2)})
	b, err := state.EncodeSnapshot(l.S)
	if err != nil {
		t.Fatal(err)
	}
	if s, err := state.DecodeSnapshot(b); err != nil || !reflect.DeepEqual(s.Restarts, l.S.Restarts) {
		t.Errorf("the records have changed: %v", err)
	}
	if _, err := state.DecodeSnapshot(bytes.Replace(b, []byte(`"unit":"etcd`), []byte(`"unit":"zetcd`), 1)); err == nil {
		t.Error("records that are not in order were read")
	}
}
