package verify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// recordLinks returns a function that lists the test connections to a masterd so far, such as "2>3" for
// one from node 2 to node 3. The connections named in blocked fail.
func (f *field) recordLinks(blocked ...string) func() []string {
	var mu sync.Mutex
	var tried []string
	f.connects = func(from, to cluster.NodeID) (reply rpc.ProbeReply, _ error) {
		mu.Lock()
		defer mu.Unlock()

		link := fmt.Sprintf("%d>%d", from[7], to[7])
		tried = append(tried, link)
		if slices.Contains(blocked, link) {
			reply.MasterdError = "timed out"
		}
		return reply, nil
	}
	return func() []string { return slices.Sorted(slices.Values(tried)) }
}

func TestVotersConnectToEachOther(t *testing.T) {
	const toMaster = "2>1 3>1 4>1 6>1"
	isNot3 := func(id cluster.NodeID) bool { return id != statetest.ID(3) }
	for name, c := range map[string]struct {
		edit     func(f *field)
		blocked  []string
		tried    string // the connections apart from those to the master
		warnings []string
	}{
		"healthy": {tried: "1>2 1>3 2>3 3>2"},
		"one direction is blocked": {
			blocked: []string{"2>3"}, tried: "1>2 1>3 2>3 3>2",
			warnings: []string{"node2.lab.test:cannot connect to the voter node3.lab.test"},
		},
		"the master's new connections are blocked": {
			blocked: []string{"1>2"}, tried: "1>2 1>3 2>3 3>2",
			warnings: []string{"node1.lab.test:cannot connect to the voter node2.lab.test"},
		},
		"locked":       {edit: func(f *field) { f.at(3).MasterdLocked = true }, tried: "1>2 3>2"},
		"damaged":      {edit: func(f *field) { f.at(3).MasterdDamage = "broken" }, tried: "1>2 3>2"},
		"masterd down": {edit: func(f *field) { f.voting = func(v *roles.View) { v.Reachable = isNot3 } }, tried: "1>2 3>2"},
		"machine down": {edit: func(f *field) { f.errs[statetest.ID(3)] = errors.New("no route") }, tried: "1>2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newField(t)
				listTried := f.recordLinks(c.blocked...)
				if c.edit != nil {
					c.edit(f)
				}

				_, rows := f.run()
				tried := slices.DeleteFunc(listTried(), func(link string) bool { return strings.Contains(toMaster, link) })
				if got := strings.Join(tried, " "); got != c.tried {
					t.Errorf("tried %q, want %q", got, c.tried)
				}

				var warnings []string
				for _, row := range rows {
					if rest, ok := strings.CutPrefix(row, "  - WARNING:ENODENET:node:"); ok {
						text, _, _ := strings.Cut(rest, ",")
						warnings = append(warnings, text)
					}
				}
				if !slices.Equal(warnings, c.warnings) || (c.edit == nil && len(rows) != len(c.warnings)) {
					t.Errorf("got %q, want the warnings %q", f.lines, c.warnings)
				}
			})
		})
	}
}

func TestUntriedVoterLinksAreNamed(t *testing.T) {
	f := newField(t)
	f.connects = func(from, _ cluster.NodeID) (rpc.ProbeReply, error) {
		return rpc.ProbeReply{}, map[cluster.NodeID]error{statetest.ID(1): errors.New("busy")}[from]
	}
	if _, rows := f.run(); len(rows) > 0 || !f.hasLine("Not checked: whether node1.lab.test can connect to the other voters.") {
		t.Errorf("got %q, want only a notice about node1", f.lines)
	}
}

func TestVotersOfLargeClusterConnectToMaster(t *testing.T) {
	f := newField(t)
	for i := 7; i < 4*maxInbound; i++ {
		f.lab.Add(i)
	}
	f.publish()

	listTried := f.recordLinks()
	f.run()
	tried := slices.DeleteFunc(listTried(), func(link string) bool { return !strings.HasSuffix(link, ">1") })
	if len(tried) != maxInbound || !slices.Contains(tried, "2>1") || !slices.Contains(tried, "3>1") {
		t.Errorf("tried %q, want %d connections that include those of both voters", tried, maxInbound)
	}
}
