package jobs

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/engine"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/state"
)

// For each kind of key that it replaces, a renewal writes one summary line to the job's log, which
// renew-crypto prints. The numbers in the line come from the state or from the nodes' answers, so a
// resumed job can safely write it again.

// The nouns for the summary line of a renewal, as in "on 3 of 5 nodes".
const (
	countsNodes      = "nodes"
	countsCandidates = "master candidates"
)

// logRenewed logs a line of the form "Renewed <what> on 3 of 5 <counted>". The parameter what
// describes the renewed key or certificate, and counted gives the plural noun for the nodes. Only
// nodes that the renewal covers are counted, and isRenewed decides which of them were renewed.
func (n *renewal) logRenewed(r *engine.Run, what, counted string, nodes []*state.Node, isRenewed func(*state.Node) bool) {
	done, all := 0, 0
	for _, node := range nodes {
		if n.coversNode(node.UUID) {
			all++
			if isRenewed(node) {
				done++
			}
		}
	}

	switch {
	case n.Node.IsZero():
		r.Log(fmt.Sprintf(" - INFO: Renewed %s on %d of %d %s", what, done, all, counted))
	case done > 0:
		r.Log(fmt.Sprintf(" - INFO: Renewed %s on %s", what, r.NameNode(n.Node)))
	default:
		r.Log(fmt.Sprintf(" - INFO: Could not renew %s on %s", what, r.NameNode(n.Node)))
	}
}

// logRenewedAuthorities logs the service CAs whose rotation has finished. The first list holds the
// rotations that were already in progress before this renewal. The second holds the rotations that are
// still unfinished. If the renewal requested no new root certificates, only CAs in the first list can
// be logged.
func (n *renewal) logRenewedAuthorities(r *engine.Run, found, waiting []grants.Rotation) {
	has := func(list []grants.Rotation, name string) bool {
		return slices.ContainsFunc(list, func(w grants.Rotation) bool { return w.Authority == name })
	}
	isOld := func(root state.GrantRoot) bool { return slices.Contains(n.Services, cluster.DigestOf(root.Cert)) }

	var names []string
	for _, a := range rotation.ListAuthorities(r.State()) {
		isOrdered := len(n.Services) > 0 && n.Rotation.coversAuthority(a.Name)
		if (isOrdered || has(found, a.Name)) && !has(waiting, a.Name) && !slices.ContainsFunc(a.Roots, isOld) {
			names = append(names, a.Name)
		}
	}

	switch len(names) {
	case 0:
	case 1:
		r.Log(" - INFO: Renewed the service CA " + names[0])
	default:
		r.Log(" - INFO: Renewed the service CAs " + strings.Join(names, ", "))
	}
}
