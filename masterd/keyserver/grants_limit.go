package keyserver

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// These constants limit how often a node can get service certificates, in case the node is hostile.
// Each issuance costs a commit. In addition, when the node loses a grant, all its unexpired issuances
// enter the revocation list, which every node stores.
//
// A node renews a certificate after two thirds of the certificate's lifetime. Even if it renews each
// certificate separately, it thus has at most two valid issuances per grant. spareIssues further
// issuances are allowed, because a node may lose certificates, for example in a crash or on a full
// disk.
//
// Beyond that, the node must wait between issuances, for the certificate lifetime divided by
// issuesInLife. That is 14 seconds for a lifetime of an hour, and 3 hours for 30 days. A node with five
// grants thus adds at most about 2,000 entries, or 80 KB, to the revocation list.
//
// The limit is computed from the replicated state, so it survives a change of master. The first
// certificates after a change of the node's grants are exempt, because the administrator caused that
// change.
const (
	spareIssues  = 64
	issuesInLife = 256
)

// mayIssue returns an error if node n has exceeded its rate limit for service certificates.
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
		// For certificates with equal lifetimes, the difference between their expiry times is the time
		// that has passed since the earlier issuance.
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
