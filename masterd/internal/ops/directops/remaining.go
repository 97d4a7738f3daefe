package directops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/state"
)

// ResolveHolder finds the holder that ref refers to among those whose access a recovery has restored,
// and returns the command body that confirms this access. ref has the form NAME or HOLDER:NAME, where
// HOLDER is the kind of holder. It must match exactly one holder.
func ResolveHolder(s *state.State, ref string) (state.ReturnedConfirm, error) {
	var found []state.ReturnedConfirm
	var words []string
	for _, r := range s.ListReturned() {
		c := state.ReturnedConfirm{Holder: r.Kind.Holder(), Name: s.NameHolder(&r)}
		name := strings.TrimPrefix(ref, string(c.Holder)+":")
		matches := name == c.Name || (c.Holder == state.HolderNode && s.Find(name) == s.Node(r.Node))
		if matches && !slices.Contains(found, c) {
			found = append(found, c)
			words = append(words, string(c.Holder)+":"+c.Name)
		}
	}

	switch len(found) {
	case 0:
		return state.ReturnedConfirm{}, cluster.Errorf(cluster.CodeNotFound, "nothing of %.80q awaits confirmation", ref).
			WithHint("gnt-cluster suspended lists what does")
	case 1:
		return found[0], nil
	}
	return state.ReturnedConfirm{}, cluster.Errorf(cluster.CodeConflict, "several holders have the name %.80q", ref).
		WithHint("give one of %s", strings.Join(words, ", "))
}

// PlanDismissal returns the command that dismisses entries from list, the remaining access, and also
// the affected entries. Each ID in ids identifies either an entry or a cause of entries. IDs that are
// already dismissed are skipped; if none is left, the command is zero.
func PlanDismissal(s *state.State, list remaining.List, ids []string) (ops.Command, remaining.List, error) {
	var change state.RemainingDismiss
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		stored, err := resolveDismissal(s, list, id)
		if err != nil {
			return ops.Command{}, nil, err
		}
		change.IDs = append(change.IDs, stored...)
	}

	isDismissed := func(id string) bool { return slices.Contains(change.IDs, id) }
	chosen := remaining.List{}
	for _, e := range list {
		if isDismissed(e.ID) || slices.ContainsFunc(e.Causes, isDismissed) {
			if !isDismissed(e.ID) {
				e.Detail = describeCauses(e, isDismissed)
			}
			chosen = append(chosen, e)
			change.Entries = append(change.Entries, e.String())
		}
	}

	if len(change.IDs) == 0 {
		return ops.Command{}, chosen, nil
	}
	return ops.RemainingDismiss.MakeCommand(change), chosen, nil
}

// describeCauses returns a detail text for e that covers only the causes for which isDismissed returns
// true.
func describeCauses(e remaining.Entry, isDismissed func(string) bool) string {
	var details []string
	for _, cause := range e.Causes {
		if isDismissed(cause) {
			details = append(details, cmp.Or(e.CauseDetails[cause], e.Detail))
		}
	}
	return safetext.Line(strings.Join(slices.Compact(details), "; "))
}

// resolveDismissal returns the IDs to store in the state in order to dismiss id, or nil if id is
// already dismissed. For an entry about a session or an account, it includes the entry's causes,
// because the administrator's decision applies to the session or account itself.
func resolveDismissal(s *state.State, list remaining.List, id string) ([]string, error) {
	i := slices.IndexFunc(list, func(e remaining.Entry) bool { return e.ID == id || slices.Contains(e.Causes, id) })
	isMachine := func(t state.Tombstone) bool { return remaining.IdentifyMachine(t.UUID) == id && s.Node(t.UUID) == nil }

	switch {
	case i < 0 && slices.Contains(s.Revocations.Dismissed, id):
		return nil, nil
	case i < 0 && slices.ContainsFunc(s.Removed, isMachine):
		// A removed machine can be dismissed even if it has no entries, because later revocations would
		// add some.
	case i < 0:
		return nil, cluster.Errorf(cluster.CodeNotFound, "the list of remaining access has no entry %.64q", id).WithHint("%s", adviseOnUnknownID(s, id))
	case list[i].ID != id:
	case !list[i].Severity.IsDismissible():
		return nil, cluster.Errorf(cluster.CodeConflict,
			"entry %s is on node %s, which is a member and not offline, so it cannot be dismissed", id, list[i].Node).
			WithHint("%s", list[i].Remedy)
	case list[i].Reason == remaining.Unidentified || list[i].Reason == remaining.LeftRunning || list[i].Reason == remaining.OtherAccount:
		return append([]string{id}, list[i].Causes...), nil
	}
	return []string{id}, nil
}

// adviseOnUnknownID returns the error hint for an ID that is not in the list of remaining access.
//
// On a machine that has been replaced, "noded leave" prints the ID of its node. That ID must not
// dismiss anything, because the node's current machine prints the same ID. In this case the hint gives
// the command that dismisses the old machine.
func adviseOnUnknownID(s *state.State, id string) string {
	for _, m := range slices.Backward(s.Revocations.Machines) {
		n := s.NodeByName(m.Name)
		own := remaining.IdentifyMachine(m.Node)
		isOfSuccessor := n != nil && remaining.IdentifyMachine(n.UUID) == id
		if isOfSuccessor && len(m.Addresses) > 0 && !slices.Contains(s.Revocations.Dismissed, own) {
			return fmt.Sprintf("%s is a member; to dismiss its former machine at %s: %s",
				n.Name, m.Addresses[0], remaining.FormatDismissal(own))
		}
	}
	return "gnt-cluster remaining shows the IDs"
}
