package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"rolekey/internal/report/pending"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tests/chaos/judge"
)

// prepareLoss brings the cluster to three voters and no fault, with the event's person in it.
func (o *operator) prepareLoss(ctx context.Context, e Event) error {
	if err := o.mendAll(ctx); err != nil {
		return err
	}
	for node, n := range o.world.Nodes() {
		if !o.isCandidate(node) && o.countNodes(o.isCandidate) < scriptPool {
			o.do(ctx, role(n, judge.Candidate))
		}
	}
	if o.countNodes(o.isCandidate) < scriptPool {
		return errLeftOut
	}
	if err := o.ensurePresent(ctx, e.Person); err != nil {
		return err
	}
	awaited := []pending.Kind{pending.Isolation}
	if e.Kind != RestoreWithMaps { // only current maps have the keys of a renewal
		awaited = append(awaited, pending.Job, pending.Lock, pending.Certificates)
	}
	return o.within(recovery, func() error {
		if o.countNodes(o.isVoter) < scriptPool {
			return errors.New("fewer than three nodes vote")
		}
		return errors.Join(o.checkNotPending(ctx, awaited), o.world.Check())
	})
}

// checkNotPending returns an error while the master has such work left. If a recovery interrupts
// it, root must add or isolate nodes again, which the operator does not do.
func (o *operator) checkNotPending(ctx context.Context, kinds []pending.Kind) error {
	master, err := o.findMaster(ctx)
	if err != nil {
		return err
	}
	masterd := rpc.NewLocalClient(master.DialMasterd)
	defer masterd.Close()
	var reply rpc.LocalKeysReply
	if err := masterd.Do(ctx, http.MethodGet, rpc.LocalKeysState+"?"+pending.Query+"=1", nil, &reply); err != nil {
		return err
	}
	for _, w := range reply.Pending {
		if slices.Contains(kinds, w.Kind) {
			return fmt.Errorf("the master has pending work: %s", w.Kind)
		}
	}
	return nil
}

// cutOff cuts a node off from all others until mendAll.
func (o *operator) cutOff(node int) error {
	if o.broken[node] = o.inflictAndCheck(Fault{Kind: Cut, Nodes: []int{node}}); o.broken[node] == nil {
		return errors.New("the network cannot be cut")
	}
	return nil
}

// recoverCluster removes a person, and recovers the cluster on a voter that is cut off. On the minority
// side, that voter has not heard of the removal.
func (o *operator) recoverCluster(ctx context.Context, e Event) error {
	if err := o.prepareLoss(ctx, e); err != nil {
		return err
	}
	node := o.findNode(e.Node, func(n int) bool { return o.isVoter(n) && o.isStandby(n) })
	if node < 0 {
		return errors.New("only the master votes")
	}
	cut := func() error { return o.cutOff(node) }
	remove := func() error { return o.revokeAndInspect(ctx, e) }
	first, second := cut, remove
	if e.Kind == RecoverMajority {
		first, second = remove, cut
	}
	if err := first(); err != nil {
		return err
	}
	if err := second(); err != nil {
		return err
	}
	return o.continueFromOlderState(ctx, e, func() (string, error) { return o.insistOnRecovery(node) })
}

// insistOnRecovery repeats a recovery, which a node refuses while it knows a leader.
func (o *operator) insistOnRecovery(node int) (warnings string, err error) {
	err = o.within(recovery, func() error {
		more, err := o.site.Recover(node)
		warnings += more
		return err
	})
	return warnings, err
}

// restoreCluster makes a backup, removes a person, and restores the backup on a node that is cut off.
func (o *operator) restoreCluster(ctx context.Context, e Event) error {
	if err := o.prepareLoss(ctx, e); err != nil {
		return err
	}
	if len(o.scopes) > 0 {
		e.Node = o.findNode(e.Node, o.isCandidate) // the others may have been in a scope
	}
	master, err := o.findMaster(ctx)
	if err != nil {
		return err
	}
	restore, err := o.site.Backup(master)
	if err != nil {
		return err
	}
	if err := o.revokeAndInspect(ctx, e); err != nil {
		return err
	}
	o.world.Pause(time.Second) // a node writes its roster after the map, and --maps needs both
	if err := o.cutOff(e.Node); err != nil {
		return err
	}
	return o.continueFromOlderState(ctx, e, func() (string, error) { return "", o.insistOnRestore(restore, e) })
}

// insistOnRestore repeats a restore that fails, without the maps: the node has been erased for it.
func (o *operator) insistOnRestore(restore func(node int, withMaps bool) error, e Event) error {
	withMaps := e.Kind == RestoreWithMaps
	return o.within(recovery, func() error {
		err := restore(e.Node, withMaps)
		if withMaps = false; err != nil {
			o.record.note(fmt.Sprintf("%9.3f %s: %v", o.world.Now().Seconds(), e, err), "restores repeated")
		}
		return err
	})
}

func (o *operator) revokeAndInspect(ctx context.Context, e Event) (err error) {
	if e.On != nil {
		err = o.setScope(ctx, e.Person, e.On)
	} else {
		err = o.removePerson(ctx, e.Person, false)
	}
	o.inspect(ctx, recentKeys)
	return err
}

// continueFromOlderState runs a recovery or a restore, and lets the other nodes return. Until they have,
// the cluster cannot know what they had revoked. It then promotes the former candidates.
func (o *operator) continueFromOlderState(ctx context.Context, e Event, command func() (warnings string, err error)) error {
	var former []int
	for node := range o.plan.Nodes {
		if o.isCandidate(node) {
			former = append(former, node)
		}
	}

	endOpening := o.beginOpening("")
	warnings, err := command()
	if err := errors.Join(err, o.mendAll(ctx)); err != nil {
		return err
	}
	returned, err := o.awaitHeard(ctx)
	o.awaitListed(ctx, func() {})
	endOpening()
	for _, node := range former { // root trusts these machines
		if !o.isCandidate(node) {
			o.do(ctx, role(o.world.Nodes()[node], judge.Candidate))
		}
	}
	if err != nil || len(o.scopes) == 0 {
		return err
	}
	o.inspect(ctx, recentKeys)
	// A voter that has just returned from a fault may lack more than the event's change.
	return o.correctScopes(ctx, func(name string) bool {
		isSuspended := slices.ContainsFunc(returned, func(r wire.ReturnedAccess) bool { return r.Name == name && r.Kind == "scope" })
		isAdvised := strings.Contains(warnings, "gnt-cluster admin modify "+name+" --on")
		isNewerThanBackup := e.Kind == RestoreWithMaps && e.On != nil && name == e.Person
		return isSuspended || isAdvised || isNewerThanBackup
	})
}

// correctScopes does what docs/backup.rst asks of root after a recovery. It corrects the tags, and sets
// the scopes again that no longer follow them.
func (o *operator) correctScopes(ctx context.Context, isOutdated func(person string) bool) error {
	for _, removal := range slices.Clone(o.tagRemovals) {
		if err := o.changeScopeNode(ctx, removal); err != nil {
			return err
		}
	}
	for _, name := range scopedPeople {
		if o.present[name] && isOutdated(name) {
			if err := o.setScope(ctx, name, o.scopes[name]); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitHeard waits until the master has compared the maps of all nodes, and returns what it has found.
// Without scopes, awaitListed sees when that is done.
func (o *operator) awaitHeard(ctx context.Context) ([]wire.ReturnedAccess, error) {
	if len(o.scopes) == 0 {
		return nil, nil
	}
	var s wire.Suspended
	err := o.within(patience, func() error {
		if no := o.ask(ctx, &request{verb: http.MethodGet, path: "/2/suspended", id: rpc.NewRequestID(), out: &s}); no != nil {
			return no
		}
		if len(s.Unheard) > 0 {
			return fmt.Errorf("the master has not heard %v", s.Unheard)
		}
		return o.world.Check()
	})
	return s.Entries, err
}

// settleCandidate demotes a node whose role a recovery gave back, or confirms the role if that fails,
// as it does for the master.
func (o *operator) settleCandidate(ctx context.Context, name string) {
	for _, n := range o.world.Nodes() {
		if n.Short() == name && o.do(ctx, role(n, judge.Regular)) != judge.Done {
			body := wire.SuspendedConfirm{Name: "node:" + n.Machine().Name}
			o.do(ctx, command{key: "confirm", value: name, verb: http.MethodPost, path: "/2/suspended/confirm", body: body, direct: true})
		}
	}
}
