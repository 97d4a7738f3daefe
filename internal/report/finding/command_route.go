package finding

import "rolekey/cluster"

// Way is the kind of a user's connection to the master.
type Way int

// The ways to reach the master.
const (
	// WayLocal means that the user's commands run on the master.
	WayLocal Way = iota
	// WaySSH means a login to the master as root: --via, a profile with via, or --on-master on a node.
	WaySSH
	// WayAPI means the remote API.
	WayAPI
	// WayNone means that the user's machine cannot send commands to the master.
	WayNone
)

// Route describes how a user reaches a cluster. The zero value is for root on the master.
type Route struct {
	Way Way
	// BarsPromotion is true if the cluster has --rapi-may-promote=no.
	BarsPromotion bool
	// BarsHandover is true if the cluster has --failover-by=master.
	BarsHandover bool
	// BesideGaneti is true if the programs gnt-cluster, gnt-node and gnt-job on the nodes are Ganeti's.
	BesideGaneti bool
}

// RouteOverAPI returns the route over the remote API of a cluster with the given settings.
func RouteOverAPI(mayPromote bool, failoverBy cluster.FailoverBy, ganeti cluster.GanetiMode) Route {
	return Route{Way: WayAPI, BarsPromotion: !mayPromote, BarsHandover: failoverBy == cluster.FailoverByMaster, BesideGaneti: ganeti != ""}
}

// Accepts reports whether a command with the given need works over r.
func (r Route) Accepts(need CommandNeed) bool {
	switch r.Way {
	case WayLocal:
		return true
	case WaySSH:
		return need != NeedMasterShell && need != NeedOwnMachine
	case WayAPI:
		return need == NeedNothing || (need == NeedPromotion && !r.BarsPromotion) || (need == NeedHandover && !r.BarsHandover)
	}
	return false
}
