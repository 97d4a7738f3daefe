package commandline

import "rolekey/cluster"

// Way is the kind of a user's connection to the master.
type Way int

// The ways to reach the master.
const (
	// Local means that the user's commands run on the master.
	Local Way = iota
	// SSH means a login to the master as root: --via, a profile with via, or --on-master on a node.
	SSH
	// API means the remote API.
	API
	// None means that the user's machine cannot send commands to the master.
	None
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
	return Route{Way: API, BarsPromotion: !mayPromote, BarsHandover: failoverBy == cluster.FailoverByMaster, BesideGaneti: ganeti != ""}
}

// Accepts reports whether a command with the given need works over r.
func (r Route) Accepts(need Need) bool {
	switch r.Way {
	case Local:
		return true
	case SSH:
		return need != MasterShell && need != OwnMachine
	case API:
		return need == Nothing || (need == Promotion && !r.BarsPromotion) || (need == Handover && !r.BarsHandover)
	}
	return false
}
