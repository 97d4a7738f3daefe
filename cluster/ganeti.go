package cluster

// GanetiMode specifies how much Rolekey manages when it runs on the same machines as a Ganeti cluster.
type GanetiMode string

// Values of GanetiMode. The mode is empty if the cluster does not run alongside Ganeti.
const (
	// GanetiPeopleOnly means that Rolekey manages people's access and the credentials of services
	// (grants), and leaves Ganeti's SSH keys in place.
	GanetiPeopleOnly GanetiMode = "people-only"
	// GanetiFull means that Rolekey replaces root's SSH keys in addition to managing people and grants,
	// so Ganeti's SSH connections depend on Rolekey.
	GanetiFull GanetiMode = "full"
)

// GanetiRole is a node's role according to Ganeti. Nodes that are drained or offline in Ganeti have the
// role GanetiRegular.
type GanetiRole string

// Values of GanetiRole.
const (
	GanetiCandidate GanetiRole = "candidate"
	GanetiRegular   GanetiRole = "regular"
	GanetiRemoved   GanetiRole = "removed"
)

// GanetiVersion identifies one version of a node's entry in Ganeti's configuration. Ganeti raises Serial
// with each change of that entry.
type GanetiVersion struct {
	UUID   string `json:"uuid"`
	Serial int64  `json:"serial_no"`
}
