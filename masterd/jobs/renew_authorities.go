package jobs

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
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
)

// The master rotates the service CAs in the background, outside any job (see package rotation). A
// renewal job passes on the administrator's request and drives the rotations for as long as they make
// progress. It then reports the rotations that are still unfinished.

// stepRenewAuthorities is the job step that renews the service CAs.
const stepRenewAuthorities roles.StepKind = "renew-authorities"

// phaseTimeout is how long a job waits for the next service to confirm the current phase of a CA
// rotation. The job uses the timeout servicesFailed instead if no service is making progress,
// or if another job is waiting.
const phaseTimeout = 30 * time.Second

// maxWaiting is the maximum number of unfinished CA rotations that a job's result describes
// individually.
const maxWaiting = 8

// rotationOrder holds the options that the administrator gave for renewing the service CAs. The root
// certificates to replace are stored separately, in renewal.Services.
type rotationOrder struct {
	Authority string                    `json:"authority,omitempty"` // the CA to renew; empty means all service CAs
	Steps     map[string]cluster.Digest `json:"steps,omitempty"`     // for --step, the stage that each CA is to leave; see rotation.Order
	Now       bool                      `json:"now,omitempty"`
	// Vouched is set if the administrator confirms the rotation on behalf of services that cannot
	// confirm it themselves. See state.GrantRotation.
	Vouched bool `json:"vouched,omitempty"`
	Exposed bool `json:"exposed,omitempty"`
}

func (o *rotationOrder) coversAuthority(authority string) bool {
	return o.Authority == "" || o.Authority == authority
}

// HasAuthorities reports whether the cluster has any service CAs.
func HasAuthorities(s *state.State) bool { return len(rotation.ListAuthorities(s)) > 0 }

// checkRotation validates the options in op that concern service CAs (--step, --now and --authority).
func checkRotation(op ops.RenewRequest, s *state.State) error {
	switch {
	case !op.Authorities && (op.Step || op.Now || op.Authority != ""):
		return ops.Prereq(roles.WrongInput, "--step, --now and --authority go with --new-service-authorities only")
	case op.Authority == "":
		return nil
	case s.Grants.Authority(op.Authority) == nil:
		return ops.Prereq(roles.WrongInput, "There is no authority %.80q", op.Authority)
	case !s.Grants.Held.IsZero():
		return ops.Prereq(roles.WrongState, "The recovered state is older than what the nodes trust, so the authorities can only be replaced together")
	}
	return nil
}

// asksForAll reports whether op requests everything that renew-crypto --all does.
//
// Some services cannot confirm that they have loaded new certificates. A request to renew the service
// CAs normally counts as the administrator's confirmation for them. A request for everything does not,
// because its author has not considered any particular service.
func asksForAll(op ops.RenewRequest) bool {
	return op.ClusterCertificate && op.SigningKeys && op.GossipKey && op.SSHKeys && op.Authorities
}

// noteRotation copies the options that concern service CAs from op into n. A --step request only
// advances existing rotations, and asks for no new root certificate. For such a request, noteRotation
// records each CA's current stage, so that the job advances the CA from that stage only.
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

// listOldAuthorities returns the service CAs that the renewal has yet to renew. Normally, a CA counts
// as renewed if it has received a new root certificate since the renewal began. With --now, the CA's
// old root certificates must also be gone. The reason is that a demotion may meanwhile have started a
// gradual rotation, which keeps the old certificates for a while.
func (n *renewal) listOldAuthorities(s *state.State) (names []string) {
	isOld := func(root state.GrantRoot) bool { return slices.Contains(n.Services, cluster.DigestOf(root.Cert)) }
	for _, a := range rotation.ListAuthorities(s) {
		if n.Rotation.coversAuthority(a.Name) && (isOld(*a.NewestRoot()) || (n.Rotation.Now && slices.ContainsFunc(a.Roots, isOld))) {
			names = append(names, a.Name)
		}
	}
	return names
}

// renewAuthorities starts the renewal of the service CAs, unless a previous master has already done so.
// It then drives the rotations while they make progress, and reports the outcome.
func renewAuthorities(ctx context.Context, r *engine.Run, left *checkpoint) error {
	d := r.Master.Rotator()
	order := &left.Renew.Rotation
	if r.IsCanceling() && !left.Renew.hasBegun(r.State()) {
		return engine.ErrCanceled
	}
	if err := renewDormant(ctx, r, left.Renew); err != nil {
		return err
	}

	old := left.Renew.listOldAuthorities(r.State())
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

	waiting, err := driveRotations(ctx, r, d, order)
	if err == nil {
		left.Renew.logRenewedAuthorities(r, found, waiting)
		warnOfUnconfirmed(r, old, found)
		reportRotations(r, left, waiting)
	}
	return err
}

// hasBegun reports whether a previous master has already changed a service CA for this renewal.
func (n *renewal) hasBegun(s *state.State) bool {
	old := n.listOldAuthorities(s)
	return slices.ContainsFunc(rotation.ListAuthorities(s), func(a state.GrantAuthority) bool {
		isRequested := a.Rotation != nil && a.Rotation.Requested
		return len(n.Services) > 0 && n.Rotation.coversAuthority(a.Name) && (isRequested || !slices.Contains(old, a.Name))
	})
}

func (o *rotationOrder) selectRotations(all []grants.Rotation) []grants.Rotation {
	return slices.DeleteFunc(all, func(r grants.Rotation) bool { return !o.coversAuthority(r.Authority) })
}

// requestRoots starts a rotation of each named service CA. Some services cannot confirm that they have
// loaded new certificates. If order.Vouched is set, the administrator's command counts as their
// confirmation, and requestRoots first lists those services in a warning.
func requestRoots(ctx context.Context, r *engine.Run, d *rotator.Driver, names []string, order *rotationOrder) error {
	if order.Vouched && warnOfVouched(r, d.Scan(ctx), names) {
		if err := r.FlushLog(ctx); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := d.Request(ctx, name, state.GrantRotation{Vouched: order.Vouched, Exposed: order.Exposed}, makeRotationCommit(r)); err != nil {
			return err
		}
	}
	return nil
}

// replaceAuthorities immediately replaces all root certificates of the service CAs in names, without a
// transition period. It first warns about the services that will lose their connections as a result.
func replaceAuthorities(ctx context.Context, r *engine.Run, d *rotator.Driver, names []string) error {
	warnOfCutOff(r, d.Scan(ctx), names)
	if err := r.FlushLog(ctx); err != nil {
		return err
	}

	if s := r.State(); s.Grants != nil && !s.Grants.Held.IsZero() {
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

// commitRotation commits one step of a service CA's rotation on behalf of the job's submitter. If the
// step proceeds without some services' confirmation, it first warns that they will be cut off.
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

// driveRotations advances the rotations of the service CAs until they finish or stop making
// progress. It returns the rotations that are still unfinished.
func driveRotations(ctx context.Context, r *engine.Run, d *rotator.Driver, order *rotationOrder) ([]grants.Rotation, error) {
	began := time.Now()
	// moved is the time of the last progress. busy is the last time at which work, such as a reload,
	// was still under way.
	moved, busy := began, began
	// fewest is the lowest number of services that the rotations have waited for since the last step.
	fewest := math.MaxInt
	for pause := engine.FollowBackoff.First; ; pause = engine.FollowBackoff.Next(pause) {
		p, err := d.Advance(ctx, rotation.Order{Steps: order.Steps, Now: order.Now}, makeRotationCommit(r))
		if err != nil && (cluster.CodeOf(err) != cluster.CodeConflict || time.Since(moved) >= phaseTimeout) {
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
		// Reset the timeout whenever another service confirms the phase. A service is restarted on one
		// node at a time, and as few as three restarts can take longer than phaseTimeout.
		if n := countAwaited(waiting); err == nil && n < fewest {
			moved = time.Now()
			fewest = n
		}

		stalled := !p.Pending && err == nil && (!p.Failed || time.Since(busy) >= servicesFailed)
		if len(waiting) == 0 || stalled || time.Since(moved) >= phaseTimeout || (r.AreOthersWaiting() && time.Since(began) >= servicesFailed) {
			return waiting, context.Cause(ctx)
		}
		if err := task.Pause(ctx, pause, nil); err != nil {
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

// reportRotations adds the unfinished CA rotations to the job's findings and result.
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
