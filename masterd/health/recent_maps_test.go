package health

import (
	"fmt"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLaterChangesHideNoFault: node 2 is promoted, and then there is a new map every second. Each of
// its symptoms is work in progress for five seconds, and a fault after that.
func TestLaterChangesHideNoFault(t *testing.T) {
	for name, tc := range map[string]struct {
		edit  func(c *Contact, before cluster.Version, elapsed time.Duration)
		fault Condition
	}{
		"keeps its map":   {func(c *Contact, before cluster.Version, _ time.Duration) { c.Version = before }, Behind},
		"never finishes":  {func(c *Contact, _ cluster.Version, d time.Duration) { c.Applying, c.ApplyingFor = true, d }, Behind},
		"masterd unknown": {func(c *Contact, _ cluster.Version, _ time.Duration) { c.Masterd = MasterdUnknown }, Unknown},
		"masterd silent":  {func(c *Contact, _ cluster.Version, _ time.Duration) { c.Masterd = MasterdSilent }, MasterdDown},
		"no SSH key":      {func(c *Contact, _ cluster.Version, _ time.Duration) { c.NoSSHKey = true }, NoSSHKey},
		"claims a newer map": {func(c *Contact, before cluster.Version, _ time.Duration) {
			c.Version, c.Failed, c.Code = before, true, cluster.CodeMapOlder
		}, Fork},
	} {
		lab := statetest.New(t)
		lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
		id := lab.Add(2)
		before := lab.S.Head().Version
		lab.Promote(2)
		promoted := lab.Now

		for i := range state.ChainRecent + 2 {
			elapsed := lab.Now.Sub(promoted)
			c := Contact{Version: lab.S.Head().Version, Fresh: true, Masterd: MasterdWorks}
			tc.edit(&c, before, elapsed)
			want := Updating
			if elapsed >= 5*time.Second {
				want = tc.fault
			}

			a := Assess(Facts{State: lab.S, Now: lab.Now, Leads: true, Contacts: map[cluster.NodeID]Contact{id: c}})
			if got := a.FindNode(id).Condition(); got != want {
				t.Errorf("%s: %s after %v, want %s", name, got, elapsed, want)
				break
			}

			person := fmt.Sprint("person", i)
			lab.Do(state.KindAdmin, state.AdminChange{Name: person, Set: &state.Admin{Name: person, SSH: []cluster.SSHKey{statetest.SSHKey(1, person)}}})
		}
	}
}
