package ops

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// RenewRequest says which keys and certificates to replace. Only the master sets the members
// that wire.Renew lacks.
type RenewRequest struct {
	wire.Renew
	AuthoritiesDue bool `json:"due_service_authorities,omitempty"` // only those that must be renewed
	AfterRemoval   bool `json:"after_removal,omitempty"`           // the job follows the removal of a node
}

// maxAbout is how many bytes of a name that nobody has checked go into a job's summary.
const maxAbout = 200

// ClusterRenewCrypto replaces keys and certificates. This raises nobody's privileges, so an
// administrator may ask for it over the network, too.
var ClusterRenewCrypto = declare(Job[RenewRequest]{
	Info: Info{
		ID:       opcode.ClusterRenewCrypto,
		Needs:    Needs{state.LevelSSH, cluster.PermissionAdmin},
		OverRAPI: true,
		Traits:   InForce | RollsBack,
	},
	About: func(r RenewRequest) string {
		switch {
		case r.AuthoritiesDue:
			return "authorities for services"
		case r.AfterRemoval && r.GossipKey:
			return "gossip key"
		}
		return r.Node[:min(len(r.Node), maxAbout)]
	},
	Hook: describeMasterHook[RenewRequest](rpc.HookClusterRenew),
})

// ClusterRenewDue renews certificates that are due or were missed. The master submits it.
var ClusterRenewDue = declare(Job[NoRequest]{
	Info: Info{ID: opcode.ClusterRenewDue, Needs: Needs{state.LevelRenew, cluster.PermissionAdmin}, Traits: CompletesLater},
})

// ClusterSSHKeys replaces the candidates' SSH keys where the settings want others. The master
// submits it.
var ClusterSSHKeys = declare(Job[NoRequest]{
	Info: Info{ID: opcode.ClusterSSHKeys, Needs: Needs{state.LevelSSH, cluster.PermissionAdmin}, Traits: CompletesLater},
})
