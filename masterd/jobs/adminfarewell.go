package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// stepFarewell says what the removal of SSH keys has ended, and where they still work.
const stepFarewell roles.StepKind = "farewell"

// farewellLimit is how long a job waits for the nodes' lists of foreign keys.
const farewellLimit = 5 * time.Second

// farewell reports what became of the sessions of a person who lost SSH keys. It names the
// lines in which the keys still stand, although Rolekey did not write them.
func (r *run) farewell(ctx context.Context, f *formerAccess) {
	if f == nil {
		return
	}
	found, silent, unsure := r.foreignKeys(ctx, f)
	r.say(fmt.Sprintf(" - INFO: The removed SSH keys of %s are refused, and their sessions have ended, on %d of %d nodes. Connections without a session, such as forwarded ports, may continue",
		f.Name, r.reached.Done-unsure, r.reached.All))
	for _, line := range found {
		r.say(" - WARNING: " + line)
	}
	r.saySilent(silent)
}

// saySilent names the nodes whose lines are not all known.
func (r *run) saySilent(silent []string) {
	if len(silent) > 0 {
		r.say(" - INFO: These nodes did not say whether the keys also stand in lines that Rolekey did not write: " +
			strings.Join(silent, ", ") + ". When they answer, gnt-cluster verify finds such lines")
	}
}

// foreignKeys returns the warnings about the removed keys. unsure counts the nodes that follow
// the change, and cannot recognise the sessions of a person.
func (r *run) foreignKeys(ctx context.Context, f *formerAccess) (found, silent []string, unsure int) {
	replies, silent := r.fetchRootKeys(ctx)
	for node, reply := range replies {
		if reply.Sessions != "" {
			if !r.reached.lacks(node) {
				unsure++
			}
			found = append(found, fmt.Sprintf("Sessions of %s on node %s may continue, because sshd there does not tell whose they are: %.400q", f.Name, node, reply.Sessions))
		}
		found = append(found, f.stillIn(node, reply)...)
	}
	slices.Sort(found)
	return found, silent, unsure
}

// fetchRootKeys asks all nodes that are not offline and have answered the change for the lines
// that Rolekey did not write. silent lists those whose lines are not all known.
func (r *run) fetchRootKeys(ctx context.Context) (replies map[cluster.Name]rpc.RootKeysReply, silent []string) {
	finder, ok := r.c.(verify.KeyFinder)
	if !ok {
		return nil, nil
	}
	var asked []*state.Node
	for _, n := range r.c.State().SortedNodes() {
		switch {
		case n.Flags.Offline:
		case r.reached.silent(n.Name):
			silent = append(silent, string(n.Name))
		default:
			asked = append(asked, n)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, farewellLimit)
	defer cancel()
	replies = map[cluster.Name]rpc.RootKeysReply{}
	slots := make(chan struct{}, settlesAtOnce)
	var mu sync.Mutex
	var all task.Fanout
	for _, n := range asked {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			reply, err := finder.RootKeys(ctx, n.UUID)
			mu.Lock()
			defer mu.Unlock()
			if replies[n.Name] = reply; err != nil || len(reply.Problems) > 0 {
				silent = append(silent, string(n.Name))
			}
		})
	}
	all.Wait()
	slices.Sort(silent)
	return replies, silent
}

// silent reports whether a node did not answer.
func (s Spread) silent(node cluster.Name) bool {
	return slices.ContainsFunc(s.Unreachable, func(u state.Unreachable) bool { return u.Node == string(node) && u.Answer == "" })
}

// lacks reports whether a node does not follow the change.
func (s Spread) lacks(node cluster.Name) bool {
	return slices.ContainsFunc(s.Unreachable, func(u state.Unreachable) bool { return u.Node == string(node) })
}

// stillIn lists the lines of a node in which a removed key still gives access.
func (f *formerAccess) stillIn(node cluster.Name, reply rpc.RootKeysReply) (lines []string) {
	for _, k := range reply.Keys {
		if fp := sshkeys.Fingerprint(k.Key); slices.Contains(f.Lost, fp) && !k.Refuses {
			lines = append(lines, fmt.Sprintf("The key %s of %s still opens node %s%s: it stands in line %d of %.200q, which Rolekey did not write. Remove that line",
				fp, f.Name, node, describeForced(k), k.Line, k.File))
		}
	}
	return lines
}
