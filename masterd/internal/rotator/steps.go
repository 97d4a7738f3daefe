package rotator

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Commit commits the command of a planned step, and publishes its map.
type Commit func(ctx context.Context, planned rotation.Change, command state.AuthoritiesChange) error

var errOverheard = errors.New("raft has not yet removed a former master candidate, which would learn the new keys")

// withTurn runs do with what the master knows, while nobody else changes an authority.
func (d *Driver) withTurn(ctx context.Context, do func(rotation.Input) error) error {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	in := d.observe()
	in.Overheard = CheckReplicas(d.c.Voting(ctx)) != nil // after the state was read, so it covers every loss in it
	return do(in)
}

// CheckReplicas returns an error if raft may send the key of a new root to a node that is no
// candidate.
func CheckReplicas(v roles.View) error {
	isFormer := func(id cluster.NodeID) bool { return !slices.Contains(v.Candidates, id) }
	if !slices.Contains(v.RaftVoters, v.Leader) || slices.ContainsFunc(slices.Concat(v.RaftVoters, v.RaftNonvoters), isFormer) {
		return errOverheard
	}
	return nil
}

// Advance asks the nodes that are awaited, and takes one step if one is possible. It returns the
// plan from before that step.
func (d *Driver) Advance(ctx context.Context, order rotation.Order, commit Commit) (rotation.Plan, error) {
	d.askNodes(ctx, d.makePlan(d.observe()).Ask)
	return d.takeStep(ctx, order, commit)
}

func (d *Driver) takeStep(ctx context.Context, order rotation.Order, commit Commit) (p rotation.Plan, err error) {
	err = d.withTurn(ctx, func(in rotation.Input) error {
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

// Request orders a next root for an authority. Below state.LevelServices only this master knows of
// the order until it is carried out.
func (d *Driver) Request(ctx context.Context, authority string, order state.GrantRotation, commit Commit) error {
	return d.withTurn(ctx, func(in rotation.Input) error {
		a := in.State.Grants.Authority(authority)
		if a == nil {
			return nil
		}
		record := beginRecord(&in, a, order).WithRequest(order)
		if in.State.FeatureLevel < state.LevelServices {
			d.putNote(authority, &record)
			return nil
		}
		return d.carryOut(ctx, &in, rotation.Change{Step: state.AuthoritiesRequest, Authorities: []string{authority}}, record, commit)
	})
}

// Replace gives an authority a new root in place of all others. With "" it does so for all
// authorities, which is the only way below state.LevelServices and for a state that is older than
// what the nodes trust.
func (d *Driver) Replace(ctx context.Context, authority string, commit Commit) error {
	return d.withTurn(ctx, func(in rotation.Input) error {
		if in.Overheard {
			return errOverheard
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

// beginRecord returns the rotation that is under way, or else one that begins with the order.
func beginRecord(in *rotation.Input, a *state.GrantAuthority, order state.GrantRotation) state.GrantRotation {
	if record, ok := in.FindRotation(a); ok {
		return record
	}
	order.Since = candmap.Stamp(in.Now)
	return order
}

// carryOut commits a step. record is the rotation of its authority, unless it is shared.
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
	defer d.clearRequests(in.State) // also after an error, which may be that of the publication
	return commit(ctx, change, command)
}

// listLeftBehind returns the records of the services that a step cuts off.
func listLeftBehind(in *rotation.Input, step *rotation.Change) (list []state.LeftBehind) {
	if in.State.FeatureLevel < state.LevelEvidence || !needsLoadedFiles(step) {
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

// clearRequests updates the notes of the authorities that have got a new root. A step for all
// authorities names no stage, so a loss of the candidate role can overtake it. That node may have
// learned the new key, which must be replaced in turn.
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

// putNote replaces the note of an authority, or deletes it. Inputs keep the notes that they have.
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
