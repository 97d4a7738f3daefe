package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// KeyFinder is a Nodes that can also list the SSH keys that open root's account on a node
// although Rolekey did not write them.
type KeyFinder interface {
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
}

// strayKeys looks for the keys of people in lines that Rolekey did not write. The nodes are
// asked in the background during the other checks.
type strayKeys struct {
	people map[string]personKey // by the blob
	all    task.Fanout

	mu     sync.Mutex
	lines  []strayLine
	silent []string // nodes whose keys are not all known
}

// personKey is an SSH key that a person has or had.
type personKey struct {
	name    string
	key     cluster.SSHKey
	removed bool
}

type strayLine struct {
	personKey
	node, place string
	line        rpc.RootKey
}

// findKeys asks all nodes that answered, if there are keys to look for.
func (c *check) findKeys(ctx context.Context) *strayKeys {
	k := &strayKeys{}
	finder, ok := c.ask.(KeyFinder)
	if !ok || c.s.FeatureLevel < state.LevelPeople {
		return k
	}
	var nodes []*state.Node
	c.answered(func(n *state.Node, _ rpc.NodeState) { nodes = append(nodes, n) })
	s := c.s
	k.all.Go(func() {
		if k.people = peopleKeys(s); len(k.people) == 0 {
			return
		}
		for _, n := range nodes {
			k.all.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, askTimeout)
				defer cancel()
				reply, err := finder.RootKeys(ctx, n.UUID)
				k.take(string(n.Name), reply, err)
			})
		}
	})
	return k
}

// peopleKeys returns the keys of the administrators, and those that older maps listed. Maps
// are kept for a number of changes.
func peopleKeys(s *state.State) map[string]personKey {
	found := map[string]personKey{}
	for _, e := range s.Chain {
		m, err := candmap.DecodeMap(e.Payload)
		if err != nil {
			continue // a map of a later format
		}
		for _, p := range m.People {
			for _, k := range p.SSH {
				found[string(k.Blob)] = personKey{p.Name, k, true}
			}
		}
	}
	for _, p := range s.Admins {
		for _, k := range p.SSH {
			found[string(k.Blob)] = personKey{p.Name, k, false}
		}
	}
	for _, n := range s.Candidates() {
		for _, k := range n.Keys.SSH {
			delete(found, string(k.Blob))
		}
	}
	return found
}

func (k *strayKeys) take(node string, reply rpc.RootKeysReply, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil || len(reply.Problems) > 0 {
		k.silent = append(k.silent, node)
	}
	for _, r := range reply.Keys {
		if p, ok := k.people[string(r.Key.Blob)]; ok {
			k.lines = append(k.lines, strayLine{p, node, fmt.Sprintf("line %d of %s", r.Line, r.File), r})
		}
	}
}

// wait returns the lines that were found when all nodes have answered.
func (k *strayKeys) wait() []strayLine {
	k.all.Wait()
	slices.Sort(k.silent)
	slices.SortFunc(k.lines, func(a, b strayLine) int { return strings.Compare(a.node+a.place, b.node+b.place) })
	return k.lines
}

// strayLines reports each key once, with all places where it stands.
func (c *check) strayLines(lines []strayLine) {
	keys := map[string][]strayLine{} // by name and fingerprint
	for _, l := range lines {
		id := l.name + " " + sshkeys.Fingerprint(l.key)
		keys[id] = append(keys[id], l)
	}
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		c.reportHiddenShell(slices.DeleteFunc(slices.Clone(keys[id]), func(l strayLine) bool { return !l.line.HidesShell() }))
		c.strayKey(slices.DeleteFunc(keys[id], func(l strayLine) bool { return l.line.Refuses }))
	}
}

// describeLines says where the lines with one key are.
func describeLines(lines []strayLine) string {
	var places []string
	for _, l := range lines {
		places = append(places, l.place+" on "+l.node)
	}
	return sshkeys.Fingerprint(lines[0].key) + " is in lines that Rolekey did not write: " + some(places)
}

// reportHiddenShell reports the lines because of which the key of a person opens no shell.
func (c *check) reportHiddenShell(lines []strayLine) {
	if len(lines) == 0 || lines[0].removed {
		return
	}
	if p := c.s.Admin(lines[0].name); p != nil && !p.Expired(c.clock()) {
		c.person("ERROR", p.Name, "an SSH key opens no shell, because sshd first finds a line that forces a command. "+describeLines(lines)).
			cure(RepairNone, "remove these lines on the nodes, or move them below the line END ROLEKEY")
	}
}

// strayKey reports the lines that give one key access.
func (c *check) strayKey(lines []strayLine) {
	if len(lines) == 0 {
		return
	}
	l, where, does := lines[0], describeLines(lines), "still opens root's account. "
	if !slices.ContainsFunc(lines, func(l strayLine) bool { return !l.line.ForcesCommand() }) {
		does = "still opens root's account, for a forced command. "
	}
	var f *Finding
	switch p := c.s.Admin(l.name); {
	case l.removed:
		f = c.person("ERROR", l.name, "an SSH key that was removed "+does+where)
	case p != nil && p.Expired(c.clock()):
		f = c.person("ERROR", l.name, "access ended "+p.Until.UTC().Format(time.RFC3339)+", but an SSH key "+does+where)
	case p != nil && p.IsLimited():
		f = c.person("WARNING", l.name, "an SSH key would outlast a removal of the person, and is not limited by --from and --until. "+where)
	default:
		f = c.person("WARNING", l.name, "an SSH key would outlast a removal of the person. "+where)
	}
	f.cure(RepairNone, "remove these lines on the nodes; gnt-cluster admin found lists all of them")
}

// unlisted names the nodes whose keys are not all known.
func (c *check) unlisted(k *strayKeys) {
	if len(k.silent) > 0 {
		c.tell("  - NOTICE: it is not known whether other lines for root's account contain keys of people, on: " + some(k.silent))
	}
}
