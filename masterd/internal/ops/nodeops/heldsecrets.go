package nodeops

import (
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/engine"
)

// warnOfHeldSecrets reports the secrets that the regular node id holds, which its removal does not take
// back. The warning is stored with the next commit. The caller must call afterCommit, which withdraws
// the warning if the node is still in the cluster; a dry run does not call it.
//
// A routine removal prints this warning, so it must fit on one line. It therefore has no remedy, and
// names the secrets in its text, since a long list of subjects would add a reference to the job.
func warnOfHeldSecrets(r *engine.Run, id cluster.NodeID) (afterCommit func()) {
	n := r.State().Node(id)
	if n == nil {
		return func() {}
	}

	var text string
	switch names := access.ListHeldSecrets(r.State(), n); len(names) {
	case 0:
		return func() {}
	case 1:
		text = "knows the secret " + names[0] + "; replace it unless you trust that machine"
	default:
		text = "knows the secrets " + strings.Join(names, ", ") + "; replace them unless you trust that machine"
	}

	withdraw := r.ReportWithCommit(finding.Finding{
		Code:     "secrets-known",
		Severity: finding.Warning,
		Subjects: finding.AboutNode(n.Name, ""),
		Text:     text,
		Advisory: true,
	})
	return func() {
		if r.State().Node(id) != nil {
			withdraw()
		}
	}
}
