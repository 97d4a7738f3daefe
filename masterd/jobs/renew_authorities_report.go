package jobs

import (
	"context"
	"fmt"
	"slices"

	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// stepTexts maps each step of a service CA's rotation to its description in the job's progress
// messages.
var stepTexts = map[string]string{
	state.AuthoritiesRequest: "a next root is ordered",
	state.AuthoritiesPrepare: "the next root is published",
	state.AuthoritiesSwitch:  "the next root issues",
	state.AuthoritiesRetire:  "the former root leaves ca.pem",
	state.AuthoritiesReplace: "a new root replaces all others",
	state.AuthoritiesFinish:  "the rotation is finished",
	state.AuthoritiesAdopt:   "the recovered state has the roots and revocations that the nodes have",
}

// warnOfServices reports one warning about the services in list. It groups them by grant and unit, and
// lists the nodes of each group.
func warnOfServices(r *engine.Run, code finding.Code, text string, list []grants.Awaited) {
	var order []grants.Awaited
	nodes := map[grants.Awaited][]string{}
	for _, a := range list {
		key := grants.Awaited{Grant: a.Grant, Unit: a.Unit}
		if nodes[key] == nil {
			order = append(order, key)
		}
		nodes[key] = append(nodes[key], string(a.Node))
	}

	var services []string
	for _, key := range order {
		services = append(services, key.NameService()+" on "+engine.JoinNodes(nodes[key]))
	}
	r.ReportWarning(code, finding.About(restarts.KindService, services...), text)
}

// warnOfUnconfirmed warns about systemd units that are stopped or cannot be shown to load new root
// certificates. It covers the CAs whose rotation the job has started (begun) or found in progress
// (continued).
func warnOfUnconfirmed(r *engine.Run, begun []string, continued []grants.Rotation) {
	names := slices.Clone(begun)
	for _, w := range continued {
		names = append(names, w.Authority)
	}
	WarnOfUnconfirmed(r, r.State(), names)
}

// warnOfCutOff warns that the root certificates of the CAs in names are replaced without a transition,
// and lists the services that will lose their connections.
func warnOfCutOff(r *engine.Run, in rotation.Input, names []string) {
	for _, name := range names {
		const effect = "services refuse one another until they have loaded their new files, and clients outside the cluster need the new ca.pem"
		r.ReportWarning("root-replaced", []finding.Subject{{Kind: finding.KindAuthority, Name: name, Detail: effect}}, "gets a new root at once")
		if list := rotation.ListCutOff(in, name); len(list) > 0 {
			warnOfServices(r, "services-cut-off", "these services are cut off until you restart them", list)
		}
	}
}

// warnOfVouched warns about the services that cannot confirm having loaded new files. The warning says
// that the administrator's command is accepted as their confirmation. The result is true if there are
// any such services.
func warnOfVouched(r *engine.Run, in rotation.Input, names []string) bool {
	var list []grants.Awaited
	for _, name := range names {
		if in.State.Grants.Config.Renew[name] != grants.RenewManual {
			list = append(list, rotation.ListUnprovable(in, name)...)
		}
	}
	if len(list) > 0 {
		warnOfServices(r, "services-unconfirmed", "Rolekey cannot know what these services have loaded, and takes this command as your confirmation for them. "+
			"One that reads ca.pem only once is cut off until you restart it", list)
	}
	return len(list) > 0
}

// warnOfUnprovable warns about services that may still trust an old root certificate after the
// administrator's --step has removed it. These are the services that cannot confirm what they have
// loaded.
func warnOfUnprovable(r *engine.Run, n *renewal, waiting []grants.Rotation) {
	in := rotation.Input{State: r.State()}
	var list []grants.Awaited
	for _, a := range rotation.ListAuthorities(in.State) {
		stage, ordered := n.Rotation.Steps[a.Name]
		early := slices.ContainsFunc(waiting, func(w grants.Rotation) bool { return w.Authority == a.Name && w.Phase != grants.PhaseDrop })
		if ordered && stage != a.DigestStage() && !early {
			list = append(list, rotation.ListUnprovable(in, a.Name)...)
		}
	}
	if len(list) > 0 {
		warnOfServices(r, "former-root-trusted", "these services accept the former root until they read ca.pem again, so restart them", list)
	}
}

// dryRunRotation logs what the requested renewal of the service CAs would do.
func dryRunRotation(ctx context.Context, r *engine.Run, n *renewal) error {
	d := r.Master.Rotator()
	in := d.Scan(ctx)
	old := n.listOldAuthorities(r.State())
	defer warnOfUnconfirmed(r, old, n.Rotation.selectRotations(d.Rotations()))

	if n.Rotation.Steps != nil {
		dryRunStep(r, in, &n.Rotation)
		return nil
	}

	r.LogDryRun("replace " + findPart(stepRenewAuthorities).what)
	if names := n.listDormant(r.State()); len(names) > 0 {
		r.LogDryRun(describeDormantRenewal(names))
	}
	if n.Rotation.Now {
		warnOfCutOff(r, in, old)
		return nil
	}

	if n.Rotation.Vouched {
		warnOfVouched(r, in, old)
	}
	for _, name := range old {
		if config := &in.State.Grants.Config; config.Renew[name] == grants.RenewManual ||
			(!n.Rotation.Vouched && config.ResolveRenewMode(name) == grants.RenewManual) {
			r.LogDryRun(fmt.Sprintf("publish the next root of authority %s, which is renewed manually, and stop", name))
		}
	}
	return nil
}

// dryRunStep logs which CA rotations --step would advance, and which would keep waiting.
func dryRunStep(r *engine.Run, in rotation.Input, order *rotationOrder) {
	in.Order = rotation.Order{Steps: order.Steps, Now: order.Now}
	rotations := order.selectRotations(rotation.MakePlan(in).Rotations)
	if len(rotations) == 0 {
		r.LogDryRun("take no step, because no authority for services is being renewed")
	}

	for _, w := range rotations {
		change := rotation.PlanAuthority(in, w.Authority)
		if change == nil {
			r.LogDryRun("leave this waiting: " + w.String())
			continue
		}

		r.LogDryRun(fmt.Sprintf("take this step of authority %s: %s", w.Authority, stepTexts[change.Step]))
		if len(change.Skipped) > 0 {
			warnOfServices(r, "services-cut-off",
				"these services have not confirmed the phase, and would be cut off until they load their files", change.Skipped)
		}
	}
}

// describeWaiting returns the finding for a CA rotation that is still unfinished when a renewal job
// ends. The finding suggests w.Command only if the rotation needs a manual step by the administrator.
// For other rotations, that command would force the next phase and break the services' connections.
func describeWaiting(w grants.Rotation) finding.Finding {
	text := "the renewal is not finished, and needs a step by root"
	remedy := finding.RunInCluster(w.Command)
	switch {
	case w.IsStuck() && !w.NeedsStep:
		text = "the renewal is not finished, and cannot continue by itself"
		remedy = finding.RunInCluster("gnt-cluster grants status").WithCondition("then")
	case !w.NeedsStep:
		text = "the renewal is not finished, and continues automatically"
		remedy = finding.RunInCluster("gnt-cluster grants status").WithCondition("to follow it")
	case w.Recovered:
		remedy.Condition = "to replace the roots, after which you must restart the services"
	default:
		remedy.Condition = "when all services and clients have loaded their new files"
	}

	return finding.Finding{
		Code:     "rotation-waits",
		Subjects: []finding.Subject{{Kind: finding.KindAuthority, Name: w.Authority, Detail: w.DescribeWait()}},
		Text:     text,
		Remedies: append(slices.Clone(w.Repairs), remedy),
	}
}
