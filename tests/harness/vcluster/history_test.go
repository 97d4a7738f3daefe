package vcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/tests/harness/suite"
)

// readMasterdLog returns the lines of masterd's audit log.
func (n *Node) readMasterdLog() (lines []audit.Line) {
	text, err := os.ReadFile(n.at.MasterdAudit())
	n.c.must(err)
	for line := range strings.Lines(string(text)) {
		var l audit.Line
		n.c.must(json.Unmarshal([]byte(line), &l))
		lines = append(lines, l)
	}
	return lines
}

// readHistory returns the node's changes without the members that may differ between candidates, and its skips.
// It fails the test if a link does not name the previous change or skip.
func (n *Node) readHistory() (changes, skips []audit.Line) {
	n.c.t.Helper()
	var last audit.Line
	for _, l := range n.readMasterdLog() {
		switch {
		case l.Act == audit.ChangesSkipped:
			skips = append(skips, l)
			last = l
			continue
		case l.Index == 0:
			continue
		case l.Follows == nil:
		case l.Follows.Index != last.Index || l.Follows.Time.Before(last.Time) || l.Index <= last.Index:
			n.c.t.Fatalf("%s: entry %d follows %+v, want entry %d of %s", n.Short(), l.Index, *l.Follows, last.Index, last.Time)
		default:
			last = l
		}
		l.Node, l.Follows = "", nil
		changes = append(changes, l)
	}
	return changes, skips
}

// wantSameHistory checks that each node has logged the same changes as the first, without a skip, and returns them.
func (c *Cluster) wantSameHistory(nodes ...*Node) []audit.Line {
	c.t.Helper()
	c.calm()
	want, _ := nodes[0].readHistory()
	for _, n := range nodes {
		if got, skips := n.readHistory(); !reflect.DeepEqual(got, want) || len(skips) > 0 {
			c.t.Fatalf("%s has %d changes and the skips %+v, want the %d changes of %s", n.Short(), len(got), skips, len(want), nodes[0].Short())
		}
	}
	return want
}

// makeSnapshots commits enough commands for a snapshot, and waits until the running candidates have taken it.
func (c *Cluster) makeSnapshots() {
	for range 600 {
		c.decide(state.KindJobArchive, state.JobArchive{})
	}
	c.Pass(4 * time.Minute)
}

func countLines(lines []audit.Line, act audit.Act, op string) (n int) {
	for _, l := range lines {
		if l.Act == act && l.Op == op {
			n++
		}
	}
	return n
}

func TestEveryCandidateLogsTheHistory(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		local := rpc.NewLocalClient(c.Master().dialMasterd)
		defer local.Close()
		var id int64
		reason := strings.Repeat("€", 100)
		c.must(local.Do(t.Context(), http.MethodPut, "/2/tags?tag=db&reason="+url.QueryEscape(reason), nil, &id))
		c.Job(id)

		// Neither a crash of the master nor a restart of each node repeats or loses a change.
		for _, restart := range []func(*Node){(*Node).Restart, (*Node).Reboot, func(n *Node) { n.Stop(); n.Start() }} {
			c.decide(state.KindJobArchive, state.JobArchive{})
			restart(c.Master())
			c.Settle()
		}

		changes := c.wantSameHistory(c.Nodes...)
		if changes[0].Op != state.KindGenesis || countLines(c.Node(1).readMasterdLog(), audit.ChangeCommitted, state.KindClusterChange) != 1 {
			t.Errorf("the history begins with %+v, want the creation, and one change of the tags", changes[0])
		}

		var got []string
		for _, l := range changes {
			if l.Reason == reason[:255] {
				got = append(got, string(l.Act)+l.After["tags_added"])
			}
		}
		if want := []string{"job_submitted", `change_committed["db"]`, "job_ended"}; !slices.Equal(got, want) {
			t.Errorf("these events have the reason: %q, want %q", got, want)
		}

		var j wire.Job
		text, err := c.Master().Ask(fmt.Sprint("/2/jobs/", id))
		c.must(err)
		if c.must(json.Unmarshal(text, &j)); j.Reason == nil || *j.Reason != reason[:255] {
			t.Errorf("the job lacks the reason: %s", text)
		}
	})
}

func TestHistoryAcrossSnapshots(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		voters, late := c.Nodes[:3], c.Node(4)
		c.makeSnapshots()
		for _, end := range []func(*Node){(*Node).Crash, (*Node).Stop} {
			for _, n := range voters {
				end(n)
			}
			for _, n := range voters {
				n.Start()
			}
			c.Settle()
		}
		c.wantSameHistory(voters...)

		// A new candidate skips what its snapshot covers. After a demotion, it continues its history.
		for _, isCandidate := range []bool{true, false, true} {
			c.Must(Candidate(late, isCandidate))
			c.Settle()
		}
		all := c.wantSameHistory(voters...)
		got, skips := late.readHistory()
		if len(skips) != 1 || skips[0].After["first"] != "0" {
			t.Fatalf("the new candidate has the skips %+v, want one from the beginning", skips)
		}
		want := slices.DeleteFunc(all, func(l audit.Line) bool { return l.Index <= skips[0].Index })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the new candidate has %d changes, want the %d after its snapshot", len(got), len(want))
		}
	})
}

func TestHistoryOfASingleLockedVoter(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 1, Options{}, func(t *testing.T, c *Cluster) {
		n, alice := c.Node(1), c.Hire("alice")
		c.Lock(true)
		c.calm()
		c.Hire("bob")
		n.Reboot()
		c.Await(Limit, func() error { return n.Unlock(alice) })
		c.Hire("carol")
		if got := countLines(c.wantSameHistory(n), audit.ChangeCommitted, state.KindAdmin); got != 3 {
			t.Errorf("the log has %d changes of people, want 3", got)
		}
	})
}

func TestHistoryAfterARecovery(t *testing.T) {
	suite.Require(t, suite.Slow)
	recoverable(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster, id age.Identity) {
		before := c.wantSameHistory(c.Nodes...)
		left, _ := c.lose()
		lost := time.Now()
		c.goOn(left, id)
		c.Hire("alice")
		left.Restart()
		c.Hire("bob")
		c.Pass(time.Second)

		changes, skips := left.readHistory()
		if len(skips) != 1 || skips[0].Epoch != 2 || skips[0].Time.Before(lost) {
			t.Fatalf("got the skips %+v, want one at the recovery", skips)
		}
		if after := changes[len(before):]; after[0].Epoch != 2 || countLines(after, audit.ChangeCommitted, state.KindAdmin) != 2 {
			t.Errorf("after the recovery, the log has %+v, want two changes of people in epoch 2", after)
		}
	})
}

func TestHistoryBeginsWhenTheLevelRises(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 3, Options{Pool: 3}, func(t *testing.T, c *Cluster) {
		c.Node(1).holdLevel()
		c.calm()
		c.restartAtOldLevel(func(s *state.State) {
			s.FeatureLevel = state.LevelHistory - 1
			for _, n := range c.Nodes {
				c.must(os.RemoveAll(n.at.MasterdAudit())) // it has the history of the higher level
			}
		})
		c.Settle()
		c.Hire("alice")

		c.must(os.Remove(c.Node(1).at.HoldFeatureLevel()))
		c.Await(5*time.Minute, func() error { return c.Node(2).auditedAll(state.KindFeatureLevel) })
		c.Hire("bob")
		changes := c.wantSameHistory(c.Nodes...)

		var all []audit.Line
		for _, n := range c.Nodes {
			all = append(all, n.readMasterdLog()...)
		}
		raises, people := countLines(all, audit.ChangeCommitted, state.KindFeatureLevel), countLines(all, audit.ChangeCommitted, state.KindAdmin)
		if changes[0].Op != state.KindFeatureLevel || raises != 3 || people != 1+3 {
			t.Errorf("the history begins with %+v, and the logs have %d raises and %d changes of people, want 3 and 4", changes[0], raises, people)
		}
	})
}
