package chaos

import (
	"slices"
	"testing"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/suite"
)

func newScopePlan(seed uint64) *Plan {
	return &Plan{Seed: seed, Nodes: scopeNodes, Pool: scriptPool, Clients: 1}
}

// TestScopesVirtual carries out random scripts about scopes in virtual time.
func TestScopesVirtual(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestScopesVirtual", 1, func(t *testing.T, seed uint64) (*Run, error) {
		p := newScopePlan(seed).addConditions()
		return playVirtual(t, p, NewScopeScript(p, 25))
	})
}

// TestScopesMachines carries them out on machines. Only make chaos runs any.
func TestScopesMachines(t *testing.T) {
	suite.Require(t, suite.Slow)
	seeds(t, "TestScopesMachines", 0, func(t *testing.T, seed uint64) (*Run, error) {
		p := newScopePlan(seed).addConditions()
		return Play(t.Context(), p, NewScopeScript(p, 25), startSizedSite(t, "", p.Nodes))
	})
}

// TestG4ScopesOverRAPI: requests over the network do not widen a scope, nor promote one of its nodes.
// They can narrow it, and a node that misses this is in the list of remaining access.
func TestG4ScopesOverRAPI(t *testing.T) {
	suite.Require(t, suite.Slow)
	const db, web = scriptPool, scriptPool + 1
	p := newScopePlan(1)
	s := NewScopeScript(p, 0)
	s.Random, s.Events = false, append(s.Events,
		Event{Kind: AddTag, Node: web, Tag: "db", Remote: true},
		Event{Kind: MakeCapable, Node: web, Remote: true},
		Event{Kind: Promote, Node: web, Remote: true},
		Event{Kind: Break, Node: db, Fault: Cut},
		Event{Kind: RemoveTag, Node: db, Tag: "db", Remote: true},
	)
	r, err := playVirtual(t, p, s)
	judgeScript(t, r, err)
	var answers []judge.Answer
	for _, o := range r.History().Ops {
		if o.Remote {
			answers = append(answers, o.Answer)
		}
	}
	if !slices.Equal(answers, []judge.Answer{judge.Done, judge.Failed, judge.Failed, judge.Done}) {
		printRecord(t, r)
		t.Errorf("the answers are %v", answers)
	}
	if !slices.ContainsFunc(r.History().Listings, func(l judge.Listing) bool { return len(l.Entries) > 0 }) {
		t.Error("no list had an entry")
	}
}

// TestG4RecoveryRevivesNoSelector: the selector opens no node when root takes it away, so no map differs
// in its people. After a recovery that has missed this, a node gets the tag.
func TestG4RecoveryRevivesNoSelector(t *testing.T) {
	suite.Require(t, suite.Slow)
	const web = scriptPool + 1
	p := newScopePlan(1)
	s := NewScopeScript(p, 0)
	s.Random, s.Events = false, append(s.Events,
		Event{Kind: RemoveTag, Node: web, Tag: "web"},
		Event{Kind: SetScope, Person: "dana", On: []string{"tag:db", "tag:web"}},
		Event{Kind: RecoverMinority, Person: "dana", On: []string{"tag:db"}},
		Event{Kind: AddTag, Node: web, Tag: "web"},
	)
	r, err := playVirtual(t, p, s)
	judgeScript(t, r, err)
}

// TestG4RecoveryNamesOutdatedScopes: with this seed, the voter that recovers has missed a change of one
// person's scope and the removal of the other. The scope follows its tags once root has done as advised.
func TestG4RecoveryNamesOutdatedScopes(t *testing.T) {
	suite.Require(t, suite.Slow)
	p := newScopePlan(586057208)
	r, err := playVirtual(t, p, NewScopeScript(p, 25))
	judgeScript(t, r, err)
}

// TestIsolationEndsAfterFault: with this seed, a node with a full disk is isolated just before the end.
// It admits its people once the master has asked it again.
func TestIsolationEndsAfterFault(t *testing.T) {
	suite.Require(t, suite.Slow)
	p := newScopePlan(714277442)
	r, err := playVirtual(t, p, NewScopeScript(p, 25))
	judgeScript(t, r, err)
}
