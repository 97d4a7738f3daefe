package wire

import (
	"time"

	"rolekey/cluster"
)

// GanetiSyncHeader marks a request on the root-only socket as coming from "rolekey ganeti sync". Anyone
// who can change node roles in Ganeti can trigger such a request. So masterd restricts the request as
// if it came over the remote API.
const GanetiSyncHeader = "Rolekey-Ganeti-Sync"

// Ganeti is the response to GET /2/ganeti. It holds what Rolekey stores about the Ganeti cluster that
// runs on the same machines.
type Ganeti struct {
	GanetiAdoption
	Serial int64        `json:"serial_no"` // serial number of the Ganeti configuration that the stored roles come from
	Nodes  []GanetiNode `json:"nodes"`     // members of this cluster that are or were nodes of Ganeti
	Report GanetiReport `json:"report"`

	// Recovered is true from a cluster recovery until Ganeti's roles are next stored. While it is true,
	// "rolekey ganeti sync" stores the roles even if they are unchanged.
	Recovered bool `json:"recovered"`

	// Older is true from the time when Ganeti's configuration goes back to an older version until the
	// administrator accepts that configuration. Meanwhile only demotions are copied.
	Older bool `json:"older,omitempty"`
}

// GanetiAdoption is the body of PUT /2/ganeti, which makes Rolekey start copying node roles from a
// Ganeti cluster. DELETE /2/ganeti stops the copying. Only root on the master may send the request.
//
// Mode selects which functions Rolekey takes over from Ganeti. To change the mode, repeat the request
// with the same UUID. The setting ssh_reach is changed in a later step.
type GanetiAdoption struct {
	Mode cluster.GanetiMode `json:"mode"`
	UUID string             `json:"uuid"` // UUID of the Ganeti cluster
}

// GanetiNode is a member of the cluster as Ganeti last described it.
type GanetiNode struct {
	Name cluster.Name       `json:"name"`
	Role cluster.GanetiRole `json:"role"`

	// Held is true if "rolekey ganeti sync" must not promote the node. It is set when the node is
	// demoted, drained, set offline or given master_capable=no in Rolekey rather than in Ganeti. It can
	// also be set after a cluster recovery, or after the administrator has accepted an older Ganeti
	// configuration.
	Held bool `json:"held"`

	// AwaitsPromotion is true if a recovery has taken the node's candidate role, and the master or the
	// administrator has yet to give it back. Held is then true as well.
	AwaitsPromotion bool `json:"awaits_promotion,omitempty"`

	Version cluster.GanetiVersion `json:"version,omitzero"` // the entry in Ganeti from which Role comes
}

// GanetiRoles is the body of PUT /2/ganeti/roles. It lists all nodes in one version of Ganeti's
// configuration, by role. The request is refused if UUID differs from the stored UUID or Serial is
// lower than the stored serial number (but see Replaces and Older).
//
// A stored node that is in neither list is treated as removed from Ganeti, and loses its grants. Names
// that are not members of the Rolekey cluster are ignored.
type GanetiRoles struct {
	UUID       string         `json:"uuid"`
	Serial     int64          `json:"serial_no"`
	Candidates []cluster.Name `json:"candidates"`
	Regular    []cluster.Name `json:"regular"`

	// Replaces lets the administrator accept an older Ganeti configuration. If Replaces equals the
	// stored serial number, Serial may be lower than that number. The older configuration may list
	// candidates that lack this role in Rolekey. Those nodes get GanetiNode.Held, so that "rolekey
	// ganeti sync" does not promote them.
	Replaces int64 `json:"replaces,omitempty"`

	// Older reports that the configuration is older than the stored one. From then on, until a request
	// has Replaces, Serial may be lower than the stored number, and new candidates get GanetiNode.Held.
	Older    bool                                   `json:"older,omitempty"`
	Versions map[cluster.Name]cluster.GanetiVersion `json:"versions,omitempty"` // each node's entry in Ganeti
}

// GanetiRolesStored is the answer to PUT /2/ganeti/roles.
type GanetiRolesStored struct {
	// Job is the ID of a job that waits until the nodes removed from Ganeti have lost their grants. It
	// is 0 if no node lost a grant.
	Job int64 `json:"job"`

	Warnings []string `json:"warnings"` // warnings about changes that are not known to have taken effect
}

// GanetiReport is the body of PUT /2/ganeti/report: what "rolekey ganeti status" found on the
// machines. Verify shows it.
type GanetiReport struct {
	Time     time.Time       `json:"time,omitzero"` // set by the master; zero if there is no report
	Findings []GanetiFinding `json:"findings"`
}

// GanetiFinding describes one problem in the integration with Ganeti.
type GanetiFinding struct {
	Code    GanetiCode   `json:"code"`
	Warning bool         `json:"warning"`        // true for a warning, false for an error
	Node    cluster.Name `json:"node,omitempty"` // empty if the finding concerns the whole cluster
	Text    string       `json:"text"`
	Remedy  string       `json:"remedy"`
}

// GanetiCode is the error code under which verify reports a finding.
type GanetiCode string

// The values of GanetiCode.
const (
	// A node has different roles in Ganeti and Rolekey, or is in only one of the two clusters. This is a
	// warning instead of an error if you demoted the node in Rolekey, or if Ganeti has not added it yet.
	GanetiRoleDiffers GanetiCode = "EGANETIROLE"
	// A node is no master candidate in Ganeti, but keeps that role in Rolekey, because Ganeti's master has an
	// older configuration than Rolekey has seen. Run "rolekey ganeti sync --accept-older".
	GanetiDemotionIgnored GanetiCode = "EGANETIDEMOTED"
	// Ganeti's configuration went back to an older version, so Rolekey copies only its demotions. Run
	// "rolekey ganeti sync --accept-older".
	GanetiOlder GanetiCode = "EGANETIOLDER"
	// Ganeti has removed a node that is still in the Rolekey cluster.
	GanetiNodeRemoved GanetiCode = "EGANETIREMOVED"
	// Rolekey has taken over SSH between Ganeti's nodes, but a node can still log in as root with a key that
	// Rolekey does not manage, such as one of Ganeti's. Demoting the node would not revoke that key.
	GanetiKeyAuthorized GanetiCode = "EGANETIKEY"
	// A node has an outdated list of Ganeti's candidate certificates.
	GanetiCertsStale GanetiCode = "EGANETICERTS"
	// "rolekey ganeti adopt" did not finish, or something that it sets up is missing: a hook, the systemd
	// timer or a recorded SSH host key. The code also appears if a Rolekey setting does not suit Ganeti.
	GanetiSetupDeficient GanetiCode = "EGANETISETUP"
	// Rolekey could not compare a node's state with Ganeti's configuration, or the last report of "rolekey
	// ganeti sync" is missing or more than 15 minutes old.
	GanetiUnchecked GanetiCode = "EGANETIUNKNOWN"
)

// GanetiCodes lists all values of GanetiCode, the most serious first.
var GanetiCodes = []GanetiCode{
	GanetiKeyAuthorized, GanetiDemotionIgnored, GanetiOlder, GanetiRoleDiffers,
	GanetiNodeRemoved, GanetiCertsStale, GanetiSetupDeficient, GanetiUnchecked,
}
