package verify

import (
	"context"
	"fmt"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/access"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkRecovery reports revoked access that came back when the cluster was recovered from older data.
// It also reports the nodes that have not answered since the recovery, because their maps may show
// further lost revocations.
func (c *check) checkRecovery(ctx context.Context) {
	first := c.s.FindRecovery(c.s.Head().Version.Epoch - 1)
	if first == nil || first.Epoch == 1 {
		return
	}

	returned := c.s.ListReturned()
	isUnheard := func(n *state.Node) bool { return c.s.IsUnheard(n.UUID) }
	if !c.s.HasRecoveryRecord() {
		claims := c.fetchClaims(ctx)
		returned = append(slices.Clone(returned), c.examineClaims(ctx, claims)...)
		isUnheard = func(n *state.Node) bool {
			_, answers := c.answers[n.UUID]
			_, heard := claims[n.UUID]
			return !heard && (!answers || c.answers[n.UUID].Version.Epoch < first.Epoch) &&
				!n.CTime.After(first.Issued) && c.now.Sub(first.Issued) < candmap.TrustPeriod
		}
	}

	for i := range returned {
		c.reportReturned(&returned[i])
	}
	c.reportUnheard(isUnheard)
}

func (c *check) reportReturned(r *state.Returned) {
	kind := string(r.Kind.Holder())
	if r.Kind.Holder() == state.HolderPerson {
		kind = "administrator"
	}
	remedies := access.AdviseOnReturned(c.s, r)
	c.reportError(wire.CodeClusterConfig, kind, c.s.NameHolder(r), "%s", c.s.DescribeReturned(r)).setCode(health.CodeReturned).
		groupUnder("the recovery may have undone a revocation").
		setRemedies(RepairNone,
			remedies[0].WithCondition("if that map was right"),
			remedies[1].WithCondition("if not"))
}

func (c *check) reportUnheard(isUnheard func(*state.Node) bool) {
	var names []string
	for _, n := range c.s.SortedNodes() {
		if isUnheard(n) {
			names = append(names, string(n.Name))
		}
	}

	if len(names) > 0 {
		c.addFinding("WARNING", wire.CodeClusterConfig, "cluster", "",
			fmt.Sprintf("revocations may have been lost in the recovery: "+
				"these nodes have not been heard since, and may hold a newer map: %s", joinNames(names))).
			setRemedy(RepairNone, "bring them back; if they are lost, review gnt-cluster admin list, "+
				"rapi-user list and grants show, and then remove them or add them again")
	}
}

func (c *check) fetchClaims(ctx context.Context) map[cluster.NodeID]rpc.OverruledClaim {
	return FetchClaims(ctx, c.ask, c.s, c.listAnswering())
}

// examineClaims returns the revoked access that came back when the cluster was recovered from old data.
// It compares the state with the newer maps that nodes claim to have held. Undone removals and
// demotions of nodes are left out, because checkMaps reports them.
//
// The function is used if the state has no record of the recovery. Without that record, the
// administrator cannot accept individual entries of the result. Instead, a node's entries are dropped
// once the administrator tells that node to trust the current map. Entries about people and API users
// are reported even then.
func (c *check) examineClaims(ctx context.Context, claims map[cluster.NodeID]rpc.OverruledClaim) (all []state.Returned) {
	examined := map[cluster.Digest]bool{}
	told := map[string]bool{}
	for _, n := range c.listOnline() {
		claim := claims[n.UUID]
		trusts := c.answers[n.UUID].Overruled == nil
		if claim.Version.IsZero() || examined[claim.Hash] {
			continue
		}

		found, proven, err := ExamineClaim(ctx, c.ask, c.s, n, claim)
		if err != nil {
			c.reportNode(n, wire.CodeNodeMap, "does not send map %s, which the recovery did not know: %s", claim.Version, describeError(err))
		}
		examined[claim.Hash] = proven && !trusts

		for _, r := range found {
			if key := fmt.Sprint(r.Kind, r.Name, r.Node, r.Value); !told[key] && isReportedWithoutRecord(r.Kind, trusts) {
				told[key] = true
				all = append(all, r)
			}
		}
	}
	return all
}

func isReportedWithoutRecord(kind state.ReturnedKind, trusts bool) bool {
	switch {
	case kind.IsPersonal():
		return true
	case kind == state.ReturnedMember || kind == state.ReturnedCandidate:
		return false // checkMaps already reports these from the node's own answer
	}
	return !trusts
}
