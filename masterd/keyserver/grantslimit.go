package keyserver

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Each issue of certificates is a commit, and all issues that are still valid enter the list of
// revoked certificates when the node loses a grant. Every node of the cluster stores that list.
// So a hostile node must not get as many as it likes.
//
// A node that renews each certificate by itself, after two thirds of its lifetime, has at most
// two valid issues for each grant. spareIssues more are for nodes that lost certificates, for
// example because they crashed or had no space on their disk. A node that has used up all gets
// one more each time when 1/issuesInLife of the lifetime is over: after 14 seconds if the
// certificates live for an hour, and after 3 hours if they live for 30 days. So a node with five
// grants causes at most some 2,000 entries, or 80 KB, in the list of revoked certificates.
//
// The rule follows from the state, so that it does not begin anew with a new master. It is not
// for the first certificates after a change of the node's grants: the administrator caused these.
const (
	spareIssues  = 64
	issuesInLife = 256
)

// mayIssue refuses certificates to a node that has had too many.
func (o *order) mayIssue(n *state.Node, until, now time.Time) error {
	i := n.Issued
	if i == nil || i.Incarnation != n.Incarnation || i.List != o.listed {
		return nil
	}

	limit := uint64(spareIssues)
	valid := uint64(0)
	wait := time.Duration(0)
	for _, item := range o.list.Items {
		if certified(item) {
			limit += 2
		}
	}

	for _, span := range i.Live {
		if !now.Before(span.Until) {
			continue
		}
		valid += span.To - span.From + 1
		// Of equally long certificates, those that end last were issued last.
		wait = max(wait, o.longest/issuesInLife-until.Sub(span.Until).Abs())
	}

	if valid < limit || wait <= 0 {
		return nil
	}
	return cluster.Errorf(cluster.CodeBusy,
		"node %s has %d issues of certificates for its services that are valid; the next one is possible in %s",
		n.Name, valid, wait.Round(time.Second)).
		WithHint("find out why the node does not keep its certificates: journalctl -u rolekey-noded on %s", n.Name)
}
