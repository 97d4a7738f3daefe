package wire

import (
	"time"

	"rolekey/cluster"
)

// GanetiSyncHeader marks a request on the root-only socket as one of "rolekey ganeti sync". masterd
// treats it as a request over the remote API, because whoever can change Ganeti's roles caused it.
const GanetiSyncHeader = "Rolekey-Ganeti-Sync"

// Ganeti is what a cluster stores about the Ganeti that it runs beside: GET /2/ganeti.
type Ganeti struct {
	GanetiAdoption
	Serial int64        `json:"serial_no"` // of the newest configuration whose roles are stored
	Nodes  []GanetiNode `json:"nodes"`     // members of this cluster that are or were nodes of Ganeti
	Report GanetiReport `json:"report"`
	// Recovered is set from a recovery until roles are stored again. Sync
	// then stores them even if they do not differ.
	Recovered bool `json:"recovered"`
}

// GanetiAdoption is the body of PUT /2/ganeti, which only root on the master may send.
// With the stored UUID it may change the mode; ssh_reach is changed afterwards.
// DELETE /2/ganeti ends the adoption.
type GanetiAdoption struct {
	Mode cluster.GanetiMode `json:"mode"`
	UUID string             `json:"uuid"` // of Ganeti's cluster
}

// GanetiNode is a member of the cluster as Ganeti last described it.
type GanetiNode struct {
	Name cluster.Name       `json:"name"`
	Role cluster.GanetiRole `json:"role"`
	// Held is set while a demotion that was not Ganeti's keeps sync from promoting the node.
	Held bool `json:"held"`
}

// GanetiRoles is the body of PUT /2/ganeti/roles: all nodes of one configuration of Ganeti.
// A lower serial number and another UUID are refused. A stored node that is in neither list counts as
// removed from then on, and loses its grants. Names that are no members are ignored.
type GanetiRoles struct {
	UUID       string         `json:"uuid"`
	Serial     int64          `json:"serial_no"`
	Candidates []cluster.Name `json:"candidates"`
	Regular    []cluster.Name `json:"regular"`
	// Replaces is the stored serial number, if root accepts a lower one. Each of the candidates that is
	// none in this cluster is then held. It needs feature level 9.
	Replaces int64 `json:"replaces,omitempty"`
}

// GanetiRolesStored is the answer to PUT /2/ganeti/roles.
type GanetiRolesStored struct {
	// Job waits until the nodes that Ganeti has removed have lost their grants; 0: none lost any.
	Job      int64    `json:"job"`
	Warnings []string `json:"warnings"` // what is not known to be in force
}

// GanetiReport is the body of PUT /2/ganeti/report: what "rolekey ganeti status" found on the
// machines. Verify shows it.
type GanetiReport struct {
	Time     time.Time       `json:"time,omitzero"` // set by the master; zero: there is no report
	Findings []GanetiFinding `json:"findings"`
}

// GanetiFinding is one fault of the cooperation with Ganeti.
type GanetiFinding struct {
	Code    GanetiCode   `json:"code"`
	Warning bool         `json:"warning"`        // otherwise it is an error
	Node    cluster.Name `json:"node,omitempty"` // empty: the cluster
	Text    string       `json:"text"`
	Remedy  string       `json:"remedy"`
}

// GanetiCode is the error code under which verify reports a finding.
type GanetiCode string

// The codes of findings.
const (
	// A node has different roles in Ganeti and Rolekey, or is in only one of the two clusters. This is a
	// warning instead of an error if you demoted the node in Rolekey, or if Ganeti has not added it yet.
	GanetiRoleDiffers GanetiCode = "EGANETIROLE"
	// A node is no master candidate in Ganeti, but keeps that role in Rolekey, because Ganeti's master has an
	// older configuration than Rolekey has seen. Run "rolekey ganeti sync --accept-older".
	GanetiDemotionIgnored GanetiCode = "EGANETIDEMOTED"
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

// GanetiCodes lists the codes of findings, the worst first.
var GanetiCodes = []GanetiCode{
	GanetiKeyAuthorized, GanetiDemotionIgnored, GanetiRoleDiffers,
	GanetiNodeRemoved, GanetiCertsStale, GanetiSetupDeficient, GanetiUnchecked,
}
