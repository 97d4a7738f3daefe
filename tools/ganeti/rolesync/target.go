package rolesync

import (
	"slices"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// Target identifies the node that a Ganeti command, such as "gnt-node modify", is changing. It is set
// only if the sync runs as the hook of such a command.
//
// Ganeti runs commands concurrently, so another sync may already have copied the change. The hook
// therefore reports what has happened to this node, whichever sync did the work.
type Target struct {
	Name cluster.Name
	// IsAdded is set if the Ganeti command is "gnt-node add". A re-added node may be a candidate
	// immediately, while its revoked old keys still work somewhere.
	IsAdded bool
}

// mayHaveLostRole reports whether the target node may have revoked keys, because it is being added or
// is not a candidate in cfg. If so, the hook must check the node's remaining access.
func (t Target) mayHaveLostRole(cfg ganeti.Config) bool {
	return t.Name != "" && (t.IsAdded || !isCandidate(cfg, t.Name))
}

// ownsJob reports whether Ganeti's command on the target node may have caused job. That is true of any
// job about the node itself. If the node is not a candidate, it is also true of any promotion, since
// Ganeti may have promoted another node to replace it.
func (t Target) ownsJob(cfg ganeti.Config, job syncJob) bool {
	if t.Name == "" {
		return false
	}
	return job.Node == t.Name || (job.Kind == promotionJob && !isCandidate(cfg, t.Name))
}

// hasChanged reports whether another sync may have begun to copy a role change of the target node. That
// is so if the node still awaits promotion, or if that change may have caused one of the given jobs
// (see ownsJob). The hook then retries any failed steps, so that their errors appear in the output of
// Ganeti's command.
func (t Target) hasChanged(cfg ganeti.Config, plan Plan, noted []syncJob) bool {
	awaitsPromotion := slices.Contains(plan.Promote, t.Name) || slices.Contains(plan.PromoteLast, t.Name)
	return awaitsPromotion || slices.ContainsFunc(noted, func(job syncJob) bool { return t.ownsJob(cfg, job) })
}
