package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// inForce lists the operations whose success means that the result is in force on all
// nodes, except those that the job names. This also holds if the state needed no change:
// the job of an earlier request, or an earlier master, may not have reached all nodes.
var inForce = map[string]bool{
	opcode.NodeSetParams: true, opcode.NodeRemove: true, opcode.NodeReadd: true, opcode.NodeRename: true, opcode.NodeAcceptHostKeys: true,
	opcode.ClusterSetParams: true, opcode.ClusterRename: true, opcode.ClusterRenewCrypto: true, opcode.ClusterAdmin: true,
}

// confirm reports the nodes that do not follow the newest map yet.
func (r *run) confirm(ctx context.Context) error {
	ask := r.c.Republish
	if c, ok := r.c.(Confirmer); ok {
		ask = c.Confirm
	}
	spread, err := ask(ctx)
	spread = spread.without(r.anew)
	switch {
	case err != nil:
		return err
	case spread.Done < spread.All:
		r.report(spread)
	default:
		r.open(spread)
	}
	return nil
}

// without removes a node from those that the change has not reached.
func (s Spread) without(node string) Spread {
	others := slices.DeleteFunc(slices.Clone(s.Unreachable), func(u state.Unreachable) bool { return u.Node == node })
	s.All -= len(s.Unreachable) - len(others)
	s.Unreachable = others
	return s
}

// report adds a line about the spread of a change to the job's progress.
func (r *run) report(s Spread) {
	s = r.person.bounds(s)
	r.reached = s
	text := fmt.Sprintf("effective on %d of %d nodes", s.Done, s.All)
	for _, u := range s.Unreachable {
		how := "unreachable"
		switch {
		case u.Code != "":
			how = "refuses: " + u.Answer + " (" + u.Code + ")"
		case u.Answer != "":
			how = "answers: " + u.Answer
		}
		text += fmt.Sprintf("; %s %s, RPC lease ends %s, sshd expiry %s", u.Node, how, bound(u.RPCUntil), bound(u.SSHUntil))
	}
	r.update.Progress = append(r.update.Progress, safetext.Shorten(text, state.MaxLogText))
	r.open(s)
}

// open records which nodes do not follow the newest map yet.
func (r *run) open(s Spread) {
	// Not nil even when empty: null would not be the canonical encoding.
	list := append([]state.Unreachable{}, s.Unreachable...)
	for i := range list { // the state would cut within a word; the job's progress has the whole text
		list[i].Answer = safetext.Shorten(list[i].Answer, state.MaxAnswer)
	}
	r.update.Unreachable, r.counted = &list, true
	for _, text := range s.Unsaved {
		r.once(" - WARNING: " + text)
	}
	r.warnNotAsking(s)
	for _, note := range s.Notes {
		r.once(note)
	}
}

// once writes a line to the job's log, unless the job has written it already.
func (r *run) once(line string) {
	if !slices.Contains(r.warned, line) {
		r.warned = append(r.warned, line)
		r.say(line)
	}
}

func bound(t *time.Time) string {
	if t == nil {
		return "no bound"
	}
	return t.UTC().Format(time.RFC3339)
}

// unchanged ends an operation whose node is already as requested, or already removed.
func (r *run) unchanged(ctx context.Context, id cluster.NodeID, results [][2]string) (json.RawMessage, error) {
	known := roles.KnownSharedKeys(r.c.State(), id)
	if len(known) == 0 || r.keep || r.dry {
		return json.Marshal(results)
	}
	// The node lost its role, and the shared key that it knows still opens the others.
	left := &resume{Op: r.op, Results: results, Steps: []roles.Step{{Kind: stepRoll}}, Retire: known, Now: true}
	return r.commit(ctx, left, func(u *state.JobUpdate) (string, any) { return state.KindJobUpdate, *u })
}

// removedBefore returns the removed node that a name or UUID refers to, the newest if
// there are several. ok is false if a present node has that name or UUID.
func removedBefore(s *state.State, ref string) (found state.Tombstone, ok bool) {
	if _, err := roles.Find(s, ref); err == nil {
		return found, false
	}
	if name, err := cluster.ParseName(ref); err == nil {
		ref = string(name)
	}
	for _, t := range s.Removed { // the oldest first
		if name := string(t.Name); name == ref || strings.HasPrefix(name, ref+".") || t.UUID.String() == ref {
			found, ok = t, true
		}
	}
	return found, ok
}
