package ops

import (
	"slices"
	"time"

	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// PlanJoinToken returns the specification of the join token for req: which node may join, and with
// which options. req must have passed the checks of JoinTokenCreate.
func PlanJoinToken(s *state.State, req wire.Admit) pki.RecordSpec {
	spec := pki.RecordSpec{Name: req.Name, Addresses: req.Addresses, TTL: time.Duration(req.TTLSeconds) * time.Second, NodeOptions: ReadNodeOptions(req)}
	spec.Tags = slices.Compact(slices.Sorted(slices.Values(req.Tags)))
	if req.Readd {
		spec.Node = s.NodeByName(req.Name).UUID
	}
	return spec
}

// PlanArchive sorts the jobs that body selects, by ID or by age, into archivable, still active and
// unknown jobs. If the caller is remote, selection by age skips revocations by root on the master.
func PlanArchive(s *state.State, body wire.Archive, remote bool, now time.Time) wire.Archived {
	out := wire.Archived{Archived: []int64{}, Active: []int64{}, Unknown: []int64{}}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(body.IDs))) {
		switch j := s.Jobs[id]; {
		case j == nil:
			out.Unknown = append(out.Unknown, id)
		case !j.Status.Ended():
			out.Active = append(out.Active, id)
		default:
			out.Archived = append(out.Archived, id)
		}
	}

	if body.AgeSeconds == nil {
		return out
	}

	before := now.Add(-time.Duration(*body.AgeSeconds) * time.Second)
	for _, j := range s.SortedJobs() {
		if j.Status.Ended() && !j.End.After(before) && (!remote || !j.IsProtected()) {
			out.Archived = append(out.Archived, j.ID)
		}
	}
	return out
}
