package rotateops

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/safetext"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// The master rotates the authorities for services outside the jobs: see package rotation. A job
// gives root's order, and accompanies the rotations as long as they make progress. It names those
// that it leaves waiting.

// StepRenewAuthorities renews the authorities for services.
const StepRenewAuthorities roles.StepKind = "renew-authorities"

// phaseLimit is how long a job accompanies a phase in which no further service follows. It gives up
// after grantops.ServicesFailed if nothing is under way, or if another job waits.
const phaseLimit = 30 * time.Second

// maxWaiting is the number of rotations that a result describes.
const maxWaiting = 8

// rotationOrder is what root has said about the authorities, beside renewal.Services.
type rotationOrder struct {
	Authority string                    `json:"authority,omitempty"` // "": all
	Steps     map[string]cluster.Digest `json:"steps,omitempty"`     // see rotation.Order
	Now       bool                      `json:"now,omitempty"`
	Vouched   bool                      `json:"vouched,omitempty"` // see state.GrantRotation
	Exposed   bool                      `json:"exposed,omitempty"`
}

func (o *rotationOrder) coversAuthority(authority string) bool {
	return o.Authority == "" || o.Authority == authority
}

// HasAuthorities reports whether there are authorities for services.
func HasAuthorities(s *state.State) bool { return len(rotation.ListAuthorities(s)) > 0 }

// checkRotation returns an error if the members about the authorities do not fit.
func checkRotation(op ops.RenewRequest, s *state.State) error {
	switch {
	case !op.Authorities && (op.Step || op.Now || op.Authority != ""):
		return ops.Prereq(roles.WrongInput, "--step, --now and --authority go with --new-service-authorities only")
	case op.Authority == "":
		return nil
	case s.Grants.Authority(op.Authority) == nil:
		return ops.Prereq(roles.WrongInput, "There is no authority %.80q", op.Authority)
	case s.FeatureLevel < state.LevelServices:
		p := ops.Prereq(roles.WrongState, "Renewing one authority needs feature level %d, and the cluster is at level %d", state.LevelServices, s.FeatureLevel)
		p.Hint = s.LevelHint()
		return p
	case !s.Grants.Held.IsZero():
		return ops.Prereq(roles.WrongState, "The recovered state is older than what the nodes trust, so the authorities can only be replaced together")
	}
	return nil
}

// asksForAll reports whether the operation has all that renew-crypto --all asks for. Whoever gives that
// option has not thought of any one service.
func asksForAll(op ops.RenewRequest) bool {
	return op.ClusterCertificate && op.SigningKeys && op.GossipKey && op.SSHKeys && op.Authorities
}

// noteRotation records the order. A step replaces no root, and is valid for the present stages only.
func (n *renewal) noteRotation(s *state.State, op ops.RenewRequest) {
	n.Rotation = rotationOrder{Authority: op.Authority, Now: op.Now, Vouched: op.Authorities && !asksForAll(op)}
	if !op.Authorities || op.Step {
		n.Services = nil
	}
	if op.Step {
		n.Rotation.Steps = map[string]cluster.Digest{}
	}
	for _, a := range rotation.ListAuthorities(s) {
		if op.Step && n.Rotation.coversAuthority(a.Name) {
			n.Rotation.Steps[a.Name] = a.DigestStage()
		}
	}
}

// listOldAuthorities returns the authorities that have got no new root since the renewal began. With
// --now they are those that still have an old one: a loss of role may have begun a rotation meanwhile.
func (n *renewal) listOldAuthorities(s *state.State) (names []string) {
	isOld := func(root state.GrantRoot) bool { return slices.Contains(n.Services, cluster.DigestOf(root.Cert)) }
	for _, a := range rotation.ListAuthorities(s) {
		if n.Rotation.coversAuthority(a.Name) && (isOld(*a.NewestRoot()) || (n.Rotation.Now && slices.ContainsFunc(a.Roots, isOld))) {
			names = append(names, a.Name)
		}
	}
	return names
}

// renewAuthorities gives the order, unless an earlier master has, and accompanies the rotations.
func renewAuthorities(ctx context.Context, r *engine.Run, left *checkpoint) error {
	d := r.Master.Rotator()
	order := &left.Renew.Rotation
	old := left.Renew.listOldAuthorities(r.State())
	if r.IsCanceling() && !left.Renew.hasBegun(r.State(), old) {
		return engine.ErrCanceled
	}

	found := order.selectRotations(d.Rotations())
	var err error
	switch {
	case len(old) > 0 && order.Now:
		err = replaceAuthorities(ctx, r, d, old)
	case len(old) > 0:
		err = requestRoots(ctx, r, d, old, order)
	case order.Steps != nil && len(found) == 0:
		r.Log(" - INFO: No authority for services is being renewed, so there is no step to take")
		return nil
	}
	if err != nil {
		return err
	}

	waiting, err := accompanyRotations(ctx, r, d, order)
	if err == nil {
		left.Renew.logRenewedAuthorities(r, found, waiting)
		warnOfUnconfirmed(r, old, found)
		reportRotations(r, left, waiting)
	}
	return err
}

// hasBegun reports whether an earlier master has changed an authority for this renewal.
func (n *renewal) hasBegun(s *state.State, old []string) bool {
	return slices.ContainsFunc(rotation.ListAuthorities(s), func(a state.GrantAuthority) bool {
		isRequested := a.Rotation != nil && a.Rotation.Requested
		return len(n.Services) > 0 && n.Rotation.coversAuthority(a.Name) && (isRequested || !slices.Contains(old, a.Name))
	})
}

func (o *rotationOrder) selectRotations(all []grants.Rotation) []grants.Rotation {
	return slices.DeleteFunc(all, func(r grants.Rotation) bool { return !o.coversAuthority(r.Authority) })
}

// requestRoots begins the rotations, after it has named the services for which root vouches.
func requestRoots(ctx context.Context, r *engine.Run, d *rotator.Driver, names []string, order *rotationOrder) error {
	if order.Vouched && warnOfVouched(r, d.Survey(ctx), names) {
		if err := r.FlushLog(ctx); err != nil {
			return err
		}
	}
	warnOfUnrecorded(r, names)
	for _, name := range names {
		if err := d.Request(ctx, name, state.GrantRotation{Vouched: order.Vouched, Exposed: order.Exposed}, makeRotationCommit(r)); err != nil {
			return err
		}
	}
	return nil
}

// replaceAuthorities replaces all roots at once, after it has named the services that this cuts off.
func replaceAuthorities(ctx context.Context, r *engine.Run, d *rotator.Driver, names []string) error {
	warnOfCutOff(r, d.Survey(ctx), names)
	if err := r.FlushLog(ctx); err != nil {
		return err
	}
	if s := r.State(); s.FeatureLevel < state.LevelServices || (s.Grants != nil && !s.Grants.Held.IsZero()) {
		names = []string{""}
	}
	for _, name := range names {
		err := r.AwaitRaft(ctx, engine.RaftLimit, rotator.CheckReplicas)
		if err == nil {
			err = d.Replace(ctx, name, makeRotationCommit(r))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func makeRotationCommit(r *engine.Run) rotator.Commit {
	return func(ctx context.Context, planned rotation.Change, command state.AuthoritiesChange) error {
		return commitRotation(ctx, r, planned, command)
	}
}

// commitRotation commits a step for the job's actor. It names the services that the step leaves
// behind first.
func commitRotation(ctx context.Context, r *engine.Run, planned rotation.Change, command state.AuthoritiesChange) error {
	if len(planned.Skipped) > 0 {
		warnOfServices(r, "services-cut-off", "these services have not confirmed the phase, and are cut off until they load their files", planned.Skipped)
		if err := r.FlushLog(ctx); err != nil {
			return err
		}
	}
	r.AddProgress("services: %s: %s", strings.Join(planned.Authorities, ", "), stepTexts[planned.Step])
	_, err := r.CommitPhase(ctx, state.KindAuthorities, func(u *state.JobUpdate) any { command.Job = u; return command })
	return err
}

// accompanyRotations takes the steps that become possible, and returns the rotations that wait.
func accompanyRotations(ctx context.Context, r *engine.Run, d *rotator.Driver, order *rotationOrder) ([]grants.Rotation, error) {
	began := time.Now()
	moved, busy := began, began // when there was last progress, and when something was last under way
	fewest := math.MaxInt       // services that were awaited since the last step
	for pause := engine.FollowBackoff.First; ; pause = engine.FollowBackoff.Next(pause) {
		p, err := d.Advance(ctx, rotation.Order{Steps: order.Steps, Now: order.Now}, makeRotationCommit(r))
		if err != nil && (cluster.CodeOf(err) != cluster.CodeConflict || time.Since(moved) >= phaseLimit) {
			return nil, err
		}
		if p.Change != nil && err == nil {
			moved = time.Now()
			busy = time.Now()
			pause = engine.FollowBackoff.First
			fewest = math.MaxInt
			continue
		}

		if p.Pending || err != nil {
			busy = time.Now()
		}

		waiting := order.selectRotations(p.Rotations)
		if n := countAwaited(waiting); err == nil && n < fewest { // three restarts in turn take longer than phaseLimit
			moved = time.Now()
			fewest = n
		}

		stalled := !p.Pending && err == nil && (!p.Failed || time.Since(busy) >= grantops.ServicesFailed)
		if len(waiting) == 0 || stalled || time.Since(moved) >= phaseLimit || (r.AreOthersWaiting() && time.Since(began) >= grantops.ServicesFailed) {
			return waiting, context.Cause(ctx)
		}
		if err := task.Pause(ctx, pause); err != nil {
			return nil, err
		}
	}
}

func countAwaited(list []grants.Rotation) (n int) {
	for _, r := range list {
		n += len(r.Awaited)
	}
	return n
}

// reportRotations records the rotations that the job leaves waiting.
func reportRotations(r *engine.Run, left *checkpoint, waiting []grants.Rotation) {
	warnOfUnprovable(r, left.Renew, waiting)
	for i, w := range waiting {
		line := safetext.Shorten(w.String(), state.MaxLogText)
		if i >= maxWaiting {
			line = fmt.Sprintf("%d more authorities wait: gnt-cluster grants status", len(waiting)-maxWaiting)
		}
		r.ReportWithResult(describeWaiting(w), opcode.ResultRotationWaits, line)
	}
}
