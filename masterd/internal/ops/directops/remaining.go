package directops

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/state"
)

// ResolveHolder returns the confirmation of the one holder that NAME or HOLDER:NAME stands for.
func ResolveHolder(s *state.State, ref string) (state.ReturnedConfirm, error) {
	var found []state.ReturnedConfirm
	var words []string
	for _, r := range s.ListReturned() {
		c := state.ReturnedConfirm{Holder: r.Kind.Holder(), Name: s.NameHolder(&r)}
		name := strings.TrimPrefix(ref, string(c.Holder)+":")
		matches := name == c.Name || c.Holder == state.HolderNode && s.Find(name) == s.Node(r.Node)
		if matches && !slices.Contains(found, c) {
			found, words = append(found, c), append(words, string(c.Holder)+":"+c.Name)
		}
	}
	switch len(found) {
	case 0:
		return state.ReturnedConfirm{}, cluster.Errorf(cluster.CodeNotFound, "nothing of %.80q awaits confirmation", ref).WithHint("gnt-cluster suspended lists what does")
	case 1:
		return found[0], nil
	}
	return state.ReturnedConfirm{}, cluster.Errorf(cluster.CodeConflict, "several holders have the name %.80q", ref).WithHint("give one of %s", strings.Join(words, ", "))
}

// PlanDismissal plans to take the entries with these IDs off a list, and returns them. It leaves
// out those that are dismissed already.
func PlanDismissal(s *state.State, list remaining.List, ids []string) (ops.Command, remaining.List, error) {
	chosen, err := chooseDismissed(s, list, ids)
	var change state.RemainingDismiss
	for _, e := range chosen {
		change.IDs, change.Entries = append(change.IDs, e.ID), append(change.Entries, e.String())
	}
	return ops.RemainingDismiss.MakeCommand(change), chosen, err
}

func chooseDismissed(s *state.State, list remaining.List, ids []string) (remaining.List, error) {
	chosen := remaining.List{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		switch i := slices.IndexFunc(list, func(e remaining.Entry) bool { return e.ID == id }); {
		case i >= 0 && list[i].Severity.IsDismissible():
			chosen = append(chosen, list[i])
		case i >= 0:
			return nil, cluster.Errorf(cluster.CodeConflict, "entry %s is on node %s, which is a member and not offline, so it cannot be dismissed", id, list[i].Node).
				WithHint("%s", list[i].Remedy)
		case !slices.Contains(s.Revocations.Dismissed, id):
			return nil, cluster.Errorf(cluster.CodeNotFound, "the list of remaining access has no entry %.64q", id).WithHint("gnt-cluster remaining shows the IDs")
		}
	}
	return chosen, nil
}
