package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// ResolveHolder returns the command body that confirms the access of one holder, such as a person or a
// node. A confirmation is needed when a recovery from older data has brought revoked access back.
//
// ref has the form NAME or KIND:NAME, where KIND is the kind of holder. ref must match exactly one of
// the holders that await confirmation.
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

// PlanDismissal plans the dismissal of entries from the given list of remaining access. It returns the
// command to commit and the affected entries.
//
// Each ID identifies either an entry, or something that causes entries, such as a session or an
// account. IDs that are already dismissed are skipped. If all IDs are skipped, the command is zero.
func PlanDismissal(s *state.State, list remaining.List, ids []string) (Command, remaining.List, error) {
	var change state.RemainingDismiss
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		id, err := resolveMachine(s, id)
		if err != nil {
			return Command{}, nil, err
		}

		stored, err := resolveDismissal(s, list, id)
		if err != nil {
			return Command{}, nil, err
		}
		change.IDs = append(change.IDs, stored...)
	}
	change.IDs = slices.Compact(slices.Sorted(slices.Values(change.IDs)))

	isDismissed := func(id string) bool { return slices.Contains(change.IDs, id) }
	chosen := remaining.List{}
	for _, e := range list {
		if isDismissed(e.ID) || slices.ContainsFunc(e.Causes, isDismissed) {
			if !isDismissed(e.ID) {
				e.Detail = describeCauses(e, isDismissed)
			}
			chosen = append(chosen, e)
		}
	}

	if len(change.IDs) == 0 {
		return Command{}, chosen, nil
	}
	change.Entries = describeDismissed(change.IDs, chosen)
	return RemainingDismiss.MakeCommand(change), chosen, nil
}

// maxDescription limits the bytes with which the audit log describes one dismissed ID.
const maxDescription = 1024

// describeDismissed returns a text for each of the IDs. It describes the entries that have the ID, or are caused by it.
func describeDismissed(ids []string, entries remaining.List) (texts []string) {
	byID := map[string][]string{}
	for _, e := range entries {
		for _, id := range slices.Compact(slices.Concat([]string{e.ID}, e.Causes)) {
			byID[id] = append(byID[id], e.String())
		}
	}

	for _, id := range ids {
		texts = append(texts, safetext.Shorten(strings.Join(byID[id], "; "), maxDescription))
	}
	return texts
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

// resolveDismissal returns the IDs to store in the state when the administrator dismisses the given ID
// from the list of remaining access. It returns nil if the ID is already dismissed.
//
// Dismissing an entry about a session or an account applies to the session or account itself. So the
// result then also includes the IDs in the entry's Causes. For other entries, it includes their Parts.
func resolveDismissal(s *state.State, list remaining.List, id string) ([]string, error) {
	i := slices.IndexFunc(list, func(e remaining.Entry) bool { return e.ID == id || slices.Contains(e.Causes, id) })
	isMachine := func(t state.Tombstone) bool { return remaining.IdentifyMachine(t.UUID) == id && s.Node(t.UUID) == nil }

	switch {
	case i < 0 && slices.Contains(s.Revocations.Dismissed, id):
		return nil, nil
	case i < 0 && slices.ContainsFunc(s.Removed, isMachine):
		// Accept the ID of a removed machine even though the list has no entry for it yet. Later
		// revocations would add entries for that machine.
	case i < 0:
		return nil, cluster.Errorf(cluster.CodeNotFound, "the list of remaining access has no entry %.64q", id).WithHint("%s", adviseOnUnknownID(s, id))
	case list[i].ID != id:
	case !list[i].Severity.IsDismissible():
		return nil, cluster.Errorf(cluster.CodeConflict,
			"entry %s is on node %s, which is a member and not offline, so it cannot be dismissed", id, list[i].Node).
			WithHint("%s", list[i].Remedy)
	case list[i].Reason == remaining.Unidentified || list[i].Reason == remaining.LeftRunning || list[i].Reason == remaining.OtherAccount:
		return append([]string{id}, list[i].Causes...), nil
	default:
		return append([]string{id}, list[i].Parts...), nil
	}
	return []string{id}, nil
}

// resolveMachine converts the ID that "noded leave" prints on the last machine of a removed node to the ID
// that the state stores for that machine. It returns other IDs unchanged, but refuses one that could mean
// several machines of a removed node; see state.IdentifyMachine.
func resolveMachine(s *state.State, id string) (string, error) {
	for _, t := range s.Removed {
		if s.Node(t.UUID) != nil {
			continue
		}

		stored, own := remaining.IdentifyMachine(t.UUID), remaining.IdentifyInstallation(t.UUID, t.Incarnation)
		if id == own {
			if last, _ := s.WasRemoved(t.UUID); last.Incarnation != t.Incarnation {
				continue // the stored ID stands for a later machine
			}
			return stored, nil
		}
		if id == stored && id != state.IdentifyMachine(s, t.UUID) && !slices.Contains(s.Revocations.Dismissed, id) {
			return "", cluster.Errorf(cluster.CodeConflict, "%s can mean each of the machines that node %s has had", id, t.Name).
				WithHint("gnt-cluster remaining shows each machine with its own ID")
		}
	}
	return id, nil
}

// adviseOnUnknownID returns the error hint for an ID that is not in the list of remaining access.
//
// One case gets a special hint. "noded leave" of releases up to 0.9.0 prints the same ID on all machines
// that a node has had. The hint then gives the command that dismisses the node's former machine.
func adviseOnUnknownID(s *state.State, id string) string {
	for _, m := range slices.Backward(s.Revocations.Machines) {
		n := s.NodeByName(m.Name)
		own := state.IdentifyMachine(s, m.Node)
		isOfSuccessor := n != nil && remaining.IdentifyMachine(n.UUID) == id
		isDismissed := slices.Contains(s.Revocations.Dismissed, remaining.IdentifyMachine(m.Node))
		if isOfSuccessor && len(m.Addresses) > 0 && !isDismissed {
			return fmt.Sprintf("%s is a member; to dismiss its former machine at %s: %s",
				n.Name, m.Addresses[0], remaining.FormatDismissal(own))
		}
	}
	return "gnt-cluster remaining shows the IDs"
}
