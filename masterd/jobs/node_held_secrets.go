package jobs

import (
	"cmp"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/access"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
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
	switch names := r.State().ListHeldSecrets(n); len(names) {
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

// previewKnownKeys adds to the preview of a dry run the keys that node n would still know in the state
// next. It leaves out the secrets that warnOfHeldSecrets names for a removal.
func previewKnownKeys(r *engine.Run, next *state.State, n *state.Node) {
	entries := access.ListKeysKnownTo(next, cmp.Or(next.NameOf(n.UUID), n.Name))
	if next.Node(n.UUID) == nil {
		entries = entries.OmitSecrets(r.State().ListHeldSecrets(n))
	}
	r.Preview = append(r.Preview, entries...)
}

// announceHeldSecrets reports the secrets that the regular node n holds, when n is about to be added again.
// They enter the list of remaining access only when the next incarnation joins, which no job reports. The
// secrets of an offline node are in that list already.
func announceHeldSecrets(r *engine.Run, n *state.Node) {
	names := r.State().ListHeldSecrets(n)
	if len(names) == 0 || n.Flags.Offline {
		return
	}

	r.Report(finding.Finding{
		Code:     "secrets-known",
		Severity: finding.OK,
		Subjects: append(finding.AboutNode(n.Name, ""), finding.About(finding.Kind(remaining.Secret), names...)...),
		Text:     "the node's present installation will still know the value after the node has joined again",
		Advisory: true,
		Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster secret set NAME <FILE").WithCondition("afterwards, unless you trust that installation")},
	})
}
