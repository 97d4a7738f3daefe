package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// newFacts returns a healthy cluster of three nodes, an hour after its last change. The second
// node is a candidate.
func newFacts(t *testing.T) Facts {
	lab := statetest.New(t)
	lab.Add(2)
	lab.Add(3)
	lab.Promote(2)
	f := Facts{State: lab.S, Now: lab.Now.Add(time.Hour), Master: statetest.Name(1), Leads: true, Contacts: map[cluster.NodeID]Contact{}}
	for id := range lab.S.Nodes {
		f.Contacts[id] = Contact{Version: lab.S.Head().Version, Fresh: true, Masterd: MasterdWorks}
	}
	return f
}

func TestConditionsOfANode(t *testing.T) {
	type edit = func(f *Facts, n *state.Node, c *Contact)
	for name, tc := range map[string]struct {
		edit  edit
		want  []Condition
		level finding.Severity
	}{
		"healthy":     {func(*Facts, *state.Node, *Contact) {}, []Condition{Healthy}, finding.OK},
		"never heard": {func(_ *Facts, _ *state.Node, c *Contact) { *c = Contact{} }, []Condition{Unknown}, finding.Unknown},
		"just added": {func(f *Facts, n *state.Node, c *Contact) {
			*c, f.Since, f.Now = Contact{}, n.CTime.Add(-time.Hour), n.CTime.Add(time.Second)
		}, []Condition{Joining}, finding.Busy},
		"just added by the previous master": {func(f *Facts, n *state.Node, c *Contact) {
			*c, f.Since, f.Now = Contact{}, n.CTime.Add(time.Second), n.CTime.Add(time.Second)
		}, []Condition{Unknown}, finding.Unknown},
		"dead":         {func(_ *Facts, _ *state.Node, c *Contact) { c.Failed, c.Locked = true, true }, []Condition{Unreachable}, finding.Error},
		"cannot write": {func(_ *Facts, _ *state.Node, c *Contact) { c.Unwritable, c.Unenforced = "a", "b" }, []Condition{CannotWrite}, finding.Error},
		"unenforced":   {func(_ *Facts, _ *state.Node, c *Contact) { c.Unenforced = "a" }, []Condition{NotEnforcing}, finding.Error},
		"behind":       {func(_ *Facts, _ *state.Node, c *Contact) { c.Version.Version-- }, []Condition{Behind}, finding.Error},
		"lacks roster": {func(_ *Facts, _ *state.Node, c *Contact) { c.Applying = true }, []Condition{Behind}, finding.Error},
		"updating": {func(f *Facts, _ *state.Node, c *Contact) {
			c.Version.Version--
			f.Now = f.State.HeadMap().Issued.Add(time.Second)
		}, []Condition{Updating}, finding.Busy},
		"behind, and the clock was set back": {func(f *Facts, _ *state.Node, c *Contact) {
			c.Version.Version--
			f.Now = f.State.HeadMap().Issued.Add(-time.Minute)
		}, []Condition{Behind}, finding.Error},
		"newer map": {func(_ *Facts, _ *state.Node, c *Contact) {
			c.Failed, c.Code = true, cluster.CodeMapOlder
		}, []Condition{Fork}, finding.Error},
		"stale and locked": {func(_ *Facts, _ *state.Node, c *Contact) { c.Fresh, c.Locked = false, true }, []Condition{Stale, Locked}, finding.Error},
		"locked": {func(_ *Facts, _ *state.Node, c *Contact) {
			c.Locked, c.NoSSHKey, c.Masterd = true, true, MasterdSilent
		}, []Condition{Locked}, finding.Error},
		"evicted":         {func(_ *Facts, _ *state.Node, c *Contact) { c.Masterd, c.Failed, c.Evicted = MasterdSilent, true, true }, []Condition{Evicted}, finding.Error},
		"refuses the log": {func(_ *Facts, _ *state.Node, c *Contact) { c.Masterd = MasterdRefusing }, []Condition{RefusesLog}, finding.Error},
		"masterd down":    {func(_ *Facts, _ *state.Node, c *Contact) { c.Masterd = MasterdSilent }, []Condition{MasterdDown}, finding.Error},
		"masterd unknown": {func(_ *Facts, _ *state.Node, c *Contact) { c.Masterd = MasterdUnknown }, []Condition{Unknown}, finding.Unknown},
		"full disk":       {func(_ *Facts, _ *state.Node, c *Contact) { c.Masterd, c.Unstored = MasterdStuck, "a" }, []Condition{CannotStore}, finding.Error},
		"no SSH key":      {func(_ *Facts, _ *state.Node, c *Contact) { c.NoSSHKey = true }, []Condition{NoSSHKey}, finding.Error},
		"no SSH key and masterd down": {func(_ *Facts, _ *state.Node, c *Contact) {
			c.NoSSHKey, c.Masterd = true, MasterdSilent
		}, []Condition{MasterdDown, NoSSHKey}, finding.Error},
		"no SSH key under autolock": {func(f *Facts, _ *state.Node, c *Contact) {
			f.State.Lock.On, c.NoSSHKey = true, true
		}, []Condition{NoSSHKey}, finding.Error},
		"no SSH key and masterd down under autolock": {func(f *Facts, _ *state.Node, c *Contact) {
			f.State.Lock.On, c.NoSSHKey, c.Masterd = true, true, MasterdSilent
		}, []Condition{MasterdDown}, finding.Error},
		"just unlocked": {func(_ *Facts, _ *state.Node, c *Contact) { c.NoSSHKey, c.Unlocking = true, true }, []Condition{Unlocking}, finding.Busy},
		"sshd refuses":  {func(_ *Facts, _ *state.Node, c *Contact) { c.Refusal = "a" }, []Condition{SSHDRefuses}, finding.Error},
		"overruled":     {func(_ *Facts, _ *state.Node, c *Contact) { c.Overruled = true }, []Condition{Overruled}, finding.Error},
		"denying":       {func(_ *Facts, _ *state.Node, c *Contact) { c.Denied = "bob" }, []Condition{Denying}, finding.Warning},
		"grants held":   {func(_ *Facts, n *state.Node, _ *Contact) { n.HeldGrants = cluster.DigestOf(nil) }, []Condition{GrantsHeld}, finding.Error},
		"offline":       {func(_ *Facts, n *state.Node, c *Contact) { n.Flags.Offline, c.Failed = true, true }, []Condition{Offline}, finding.Warning},
		"not joined":    {func(_ *Facts, n *state.Node, c *Contact) { n.Joined, c.Failed = false, true }, []Condition{NotJoined}, finding.Warning},
		"joining":       {func(f *Facts, n *state.Node, _ *Contact) { n.Joined, n.MTime = false, f.Now }, []Condition{Joining}, finding.Busy},
	} {
		f, id := newFacts(t), statetest.ID(2)
		c := f.Contacts[id]
		tc.edit(&f, f.State.Node(id), &c)
		f.Contacts[id] = c
		a := Assess(f)
		var got []Condition
		for _, found := range a.FindNode(id).Findings {
			got = append(got, Condition(found.Code))
		}
		if !slices.Equal(got, tc.want) || a.Level != tc.level {
			t.Errorf("%s: %v and %s, want %v and %s", name, got, a.Level, tc.want, tc.level)
		}
	}
}

func TestRemedyReplacesOnlyACandidate(t *testing.T) {
	for node, want := range map[int]string{
		2: "gnt-node modify --offline=yes --auto-promote node2.lab.test",
		3: "gnt-node modify --offline=yes node3.lab.test",
	} {
		f, id := newFacts(t), statetest.ID(node)
		f.Contacts[id] = Contact{Failed: true}
		a := Assess(f)
		isWanted := func(r finding.Remedy) bool {
			return r.Command == want && strings.Contains(r.Condition, "promote another node") == strings.Contains(want, "--auto-promote")
		}
		if got := a.FindNode(id).Findings[0].Remedies; !slices.ContainsFunc(got, isWanted) {
			t.Errorf("%+v lacks %q", got, want)
		}
	}
}

func TestLevelOfTheCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		edit func(*Facts)
		want finding.Severity
	}{
		"not the master":  {func(f *Facts) { f.Leads = false }, finding.Unknown},
		"no master":       {func(f *Facts) { f.Leads, f.Master = false, "" }, finding.Error},
		"a new master":    {func(f *Facts) { f.Contacts = nil }, finding.Unknown},
		"returned access": {func(f *Facts) { f.State.Recovered = &state.Recovered{Returned: make([]state.Returned, 1)} }, finding.Error},
		"open access":     {func(f *Facts) { f.Remaining = remaining.List{{Severity: remaining.Listed}, {Severity: remaining.Open}} }, finding.Error},
		"waiting access":  {func(f *Facts) { f.Remaining = remaining.List{{Severity: remaining.Waiting}} }, finding.Warning},
		"listed access":   {func(f *Facts) { f.Remaining = remaining.List{{Severity: remaining.Listed}} }, finding.Warning},
	} {
		f := newFacts(t)
		tc.edit(&f)
		if got := Assess(f).Level; got != tc.want {
			t.Errorf("%s: %s, want %s", name, got, tc.want)
		}
	}
}

// TestDescriptions: the first finding of a node is its worst, and each fault has a remedy.
func TestDescriptions(t *testing.T) {
	all := Descriptions()
	if !slices.IsSortedFunc(all, func(a, b Description) int { return b.Level.Rank() - a.Level.Rank() }) {
		t.Error("the conditions are not sorted by their levels")
	}
	for _, d := range all {
		if (d.Condition.ListRemedies(&state.Node{Name: "node"}) != nil) != (d.Level.Rank() >= finding.Warning.Rank()) || (d.Level == finding.OK) != (d.Condition == Healthy) {
			t.Errorf("%+v", d)
		}
	}
}
