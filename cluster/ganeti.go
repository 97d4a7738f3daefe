package cluster

// GanetiMode says what a cluster has taken over from a Ganeti on the same machines.
type GanetiMode string

// The modes. A cluster that does not run beside Ganeti has the empty one.
const (
	// GanetiPeopleOnly adds people and grants. Ganeti keeps its SSH keys.
	GanetiPeopleOnly GanetiMode = "people-only"
	// GanetiFull also replaces root's SSH keys, so Ganeti's ssh depends on this cluster.
	GanetiFull GanetiMode = "full"
)

// GanetiRole is what Ganeti says of a node. Drained and offline nodes are regular.
type GanetiRole string

// The roles.
const (
	GanetiCandidate GanetiRole = "candidate"
	GanetiRegular   GanetiRole = "regular"
	GanetiRemoved   GanetiRole = "removed"
)
