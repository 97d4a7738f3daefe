package rolesync

import (
	"slices"

	"rolekey/cluster"
	"rolekey/tools/internal/ganeti"
)

// Target is the node of the command of Ganeti that runs a node hook. It is zero in all other passes.
// Ganeti runs commands about different nodes side by side, so any pass may have copied the change.
type Target struct {
	Name cluster.Name
	// IsAdded is set for "gnt-node add". A node that is added again may be a candidate at once, while
	// the keys that it has lost still work somewhere.
	IsAdded bool
}

// mayHaveLostRole reports whether the hook must read the node's remaining access.
func (t Target) mayHaveLostRole(cfg ganeti.Config) bool {
	return t.Name != "" && (t.IsAdded || !isCandidate(cfg, t.Name))
}

// ownsJob reports whether the node's command may have caused a job. Besides the jobs about the node
// itself, that is the promotion with which Ganeti has replaced it.
func (t Target) ownsJob(cfg ganeti.Config, job syncJob) bool {
	if t.Name == "" {
		return false
	}
	return job.Node == t.Name || (job.Kind == promotionJob && !isCandidate(cfg, t.Name))
}

// hasChanged reports whether another pass has begun to copy a change of the node's role. The hook
// then repeats the steps that have failed, so that Ganeti's command shows why.
func (t Target) hasChanged(cfg ganeti.Config, plan Plan, noted []syncJob) bool {
	awaitsPromotion := slices.Contains(plan.Promote, t.Name) || slices.Contains(plan.PromoteLast, t.Name)
	return awaitsPromotion || slices.ContainsFunc(noted, func(job syncJob) bool { return t.ownsJob(cfg, job) })
}
