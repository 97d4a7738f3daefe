package rapi

import (
	"net/http"
	"slices"

	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// listSuspended returns the access that had been revoked, but came back when the cluster was recovered
// from older data.
func (a *api) listSuspended(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	out := wire.Suspended{Entries: []wire.ReturnedAccess{}, Unheard: s.ListUnheard(), Recorded: s.Head().Version.Epoch == 1 || s.HasRecoveryRecord()}
	for _, r := range s.ListReturned() {
		out.Entries = append(out.Entries, describeReturned(s, &r))
	}
	for _, n := range s.SortedNodes() {
		if s.HasUnknownFiles(n) {
			out.UnknownFiles = append(out.UnknownFiles, string(n.Name))
		}
	}
	return out, nil
}

func describeReturned(s *state.State, r *state.Returned) wire.ReturnedAccess {
	out := wire.ReturnedAccess{
		Holder:    string(r.Kind.Holder()),
		Name:      s.NameHolder(r),
		Kind:      string(r.Kind),
		Suspended: r.IsSuspended(),
		Map:       r.Map,
		Detail:    s.DescribeReturned(r),
	}
	out.Revoke, out.Confirm = s.AdviseOnReturned(r)
	return out
}

// confirmSuspended handles access that was revoked, but came back when the cluster was recovered from
// older data. It lets the person or other owner named in the request keep that access, and returns the
// items of access that it has confirmed.
func (a *api) confirmSuspended(r *http.Request) (any, error) {
	var body wire.SuspendedConfirm
	if err := decodeBody(r, &body); err != nil {
		return nil, err
	}

	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	c, err := ops.ResolveHolder(s, body.Name)
	if err != nil {
		return nil, err
	}

	confirmed := []wire.ReturnedAccess{}
	for _, e := range s.ListReturned() {
		if c.Covers(s, &e) {
			confirmed = append(confirmed, describeReturned(s, &e))
		}
	}

	return confirmed, a.commitCommand(r, ops.SuspendedConfirm.MakeCommand(c))
}

// listSuspendedKinds returns which kinds of the named person's access are suspended. Suspended access
// had been revoked, but came back when the cluster was recovered from older data.
func listSuspendedKinds(s *state.State, name string) (kinds []string) {
	for _, r := range s.ListSuspended(state.HolderPerson, name) {
		kinds = append(kinds, string(r.Kind))
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}
