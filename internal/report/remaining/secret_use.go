package remaining

import (
	"time"

	"rolekey/cluster"
)

// LevelReplacedSecrets is the lowest feature level at which the cluster state stores [SecretUse]
// records.
const LevelReplacedSecrets = 12

// SecretUse describes an old value of a secret that a systemd unit may still use. Either the secret has
// a new value, or the cluster has stopped delivering the secret to the unit. The field Nodes lists the
// nodes on which the unit was given the old value.
type SecretUse struct {
	Secret   string           `json:"secret"`
	Unit     string           `json:"unit"`
	Replaced time.Time        `json:"replaced"` // when the old value stopped being delivered to the unit
	Nodes    []cluster.NodeID `json:"nodes"`
}
