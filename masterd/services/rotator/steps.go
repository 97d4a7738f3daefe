package rotator

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// Commit is a function that commits the raft command for a planned rotation step, and publishes the
// resulting map.
type Commit func(ctx context.Context, planned rotation.Change, command state.AuthoritiesChange) error

var errFormerReplica = errors.New("raft has not yet removed a former master candidate, which would learn the new keys")

// withStepLock calls do with the current planning input, while holding the lock that serializes the
// rotation steps of all service CAs.
func (d *Driver) withStepLock(ctx context.Context, do func(rotation.Input) error) error {
	select {
	case d.stepLock <- struct{}{}:
		defer func() { <-d.stepLock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	in := d.observe()
	// Check raft's members after reading the state, so that the check covers every demotion in that
	// state.
	in.Overheard = CheckReplicas(d.c.Voting(ctx)) != nil
	return do(in)
}

// CheckReplicas returns an error if raft may still replicate to a node that is not a candidate. Such a
// node would receive any new CA key.
func CheckReplicas(v roles.View) error {
	isFormer := func(id cluster.NodeID) bool { return !slices.Contains(v.Candidates, id) }
	if !slices.Contains(v.RaftVoters, v.Leader) || slices.ContainsFunc(slices.Concat(v.RaftVoters, v.RaftNonvoters), isFormer) {
		return errFormerReplica
	}
	return nil
}

// Advance queries the nodes that the rotations are waiting for, and then commits one step if possible.
// It returns the plan from before that step.
func (d *Driver) Advance(ctx context.Context, order rotation.Order, commit Commit) (rotation.Plan, error) {
	d.askNodes(ctx, d.makePlan(d.observe()).Ask)
	return d.takeStep(ctx, order, commit)
}

func (d *Driver) takeStep(ctx context.Context, order rotation.Order, commit Commit) (p rotation.Plan, err error) {
	err = d.withStepLock(ctx, func(in rotation.Input) error {
		in.Order = order
		p = d.makePlan(in)
		if p.Change == nil {
			return nil
		}
		record, _ := in.FindRotation(in.State.Grants.Authority(p.Change.Authorities[0]))
		return d.carryOut(ctx, &in, *p.Change, record, commit)
	})
	return p, err
}

// Request records that the given service CA needs a new root certificate. A later step of the CA's
// rotation creates that certificate.
func (d *Driver) Request(ctx context.Context, authority string, order state.GrantRotation, commit Commit) error {
	return d.withStepLock(ctx, func(in rotation.Input) error {
		a := in.State.Grants.Authority(authority)
		if a == nil {
			return nil
		}
		record := beginRecord(&in, a, order).WithRequest(order)
		return d.carryOut(ctx, &in, rotation.Change{Step: state.AuthoritiesRequest, Authorities: []string{authority}}, record, commit)
	})
}

// Replace replaces all root certificates of the given CA with a new one, without a transition. An empty
// CA name means all service CAs.
//
// The name must be empty if the cluster was recovered from old data, so that the nodes have newer CA
// data than the master. The CAs can then only be replaced together.
func (d *Driver) Replace(ctx context.Context, authority string, commit Commit) error {
	return d.withStepLock(ctx, func(in rotation.Input) error {
		if in.Overheard {
			return errFormerReplica
		}

		change := rotation.Change{Step: state.AuthoritiesReplace, Shared: authority == ""}
		var record state.GrantRotation
		for _, a := range rotation.ListAuthorities(in.State) {
			if change.Shared || a.Name == authority {
				change.Authorities = append(change.Authorities, a.Name)
				record = beginRecord(&in, &a, state.GrantRotation{Exposed: true})
				d.putNote(a.Name, new(record))
			}
		}

		change.Fresh = change.Authorities
		if len(change.Fresh) == 0 {
			return nil
		}
		return d.carryOut(ctx, &in, change, record, commit)
	})
}

// beginRecord returns the record of CA a's current rotation. If the CA is not being rotated,
// beginRecord returns the parameter order, with the start time set to the current time.
func beginRecord(in *rotation.Input, a *state.GrantAuthority, order state.GrantRotation) state.GrantRotation {
	if record, ok := in.FindRotation(a); ok {
		return record
	}
	order.Since = candmap.Stamp(in.Now)
	return order
}

// carryOut commits the given rotation step. The parameter record describes the rotation of the
// affected CA, and is ignored if the step applies to all CAs.
func (d *Driver) carryOut(ctx context.Context, in *rotation.Input, change rotation.Change, record state.GrantRotation, commit Commit) error {
	first := in.State.Grants.Authority(change.Authorities[0])
	if change.Step == state.AuthoritiesFinish && first.Rotation == nil {
		d.putNote(first.Name, nil)
		return nil
	}

	command, err := makeCommand(in, change)
	if err != nil {
		return err
	}
	if !change.Shared {
		command.Only = &state.OneAuthority{Name: first.Name, Stage: first.DigestStage(), Rotation: record, LeftBehind: listLeftBehind(in, &change)}
	}

	// Clear the fulfilled requests even after an error, because the commit may have succeeded and only
	// the map's publication failed.
	defer d.clearRequests(in.State)
	return commit(ctx, change, command)
}

// listLeftBehind returns the records of the services that a step cuts off.
func listLeftBehind(in *rotation.Input, step *rotation.Change) (list []state.LeftBehind) {
	if !needsLoadedFiles(step) {
		return nil
	}
	for _, s := range step.Skipped[:min(len(step.Skipped), state.MaxLeftBehind)] {
		list = append(list, state.LeftBehind{Node: in.State.Find(string(s.Node)).UUID, Grant: s.Grant, Time: in.Now.UTC()})
	}
	return list
}

func makeCommand(in *rotation.Input, change rotation.Change) (state.AuthoritiesChange, error) {
	command := state.AuthoritiesChange{Step: change.Step}
	if change.Step == state.AuthoritiesAdopt {
		command.Newest = in.Newest
	}

	for _, name := range change.Fresh {
		root, err := rotation.MakeRoot(in.State, name, in.Now)
		if err != nil {
			return command, err
		}
		key, err := root.MarshalKey()
		if err != nil {
			return command, err
		}
		command.New = append(command.New, state.NewRoot{Authority: name, Cert: root.Cert.Raw, Key: key})
	}
	return command, nil
}

// clearRequests compares the current state with the given earlier state. For each CA that has received
// a new root certificate in between, it clears the in-memory request for a renewal.
//
// If a candidate was also demoted in between, that node may have learned the new key, so another
// renewal is requested instead. This race is possible because a step for all CAs can be committed even
// if the CAs have changed since the step was planned.
func (d *Driver) clearRequests(before *state.State) {
	in := d.observe()
	for name, note := range in.Notes {
		if old := before.Grants.Authority(name); old != nil && !bytes.Equal(old.NewestRoot().Cert, in.State.Grants.Authority(name).NewestRoot().Cert) {
			note.Requested = hasLostCandidate(before, in.State)
			note.Exposed = note.Exposed || note.Requested
			d.putNote(name, &note)
		}
	}
}

func hasLostCandidate(before, after *state.State) bool {
	kept := after.Candidates()
	return slices.ContainsFunc(before.Candidates(), func(was *state.Node) bool {
		return !slices.ContainsFunc(kept, func(n *state.Node) bool { return n.UUID == was.UUID && n.Incarnation == was.Incarnation })
	})
}

// putNote stores the in-memory rotation record for a CA, or deletes it if note is nil. It copies the
// map, so that existing rotation.Input values are not affected.
func (d *Driver) putNote(authority string, note *state.GrantRotation) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := map[string]state.GrantRotation{}
	maps.Copy(next, d.notes)
	delete(next, authority)
	if note != nil {
		next[authority] = *note
	}
	d.notes = next
}
