package ops

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// RenewRequest specifies which keys and certificates to replace. The fields outside wire.Renew are set
// only by the master.
type RenewRequest struct {
	wire.Renew
	AuthoritiesDue bool `json:"due_service_authorities,omitempty"` // renew only the service CAs that are due
	AfterRemoval   bool `json:"after_removal,omitempty"`           // the renewal completes the removal of a node
}

// maxAbout is the maximum number of bytes of an unvalidated node name that are copied into a job's
// summary.
const maxAbout = 200

// ClusterRenewCrypto is the job that replaces keys and certificates. It raises nobody's privileges, so
// an administrator may also request it over the remote API.
var ClusterRenewCrypto = declare(Job[RenewRequest]{
	Info: Info{
		ID:       opcode.ClusterRenewCrypto,
		Needs:    Needs{Permission: cluster.PermissionAdmin},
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

// ClusterRenewDue is the job that renews certificates that are due, or that an earlier renewal missed.
// The master submits it.
var ClusterRenewDue = declare(Job[NoRequest]{
	Info: Info{ID: opcode.ClusterRenewDue, Needs: Needs{Permission: cluster.PermissionAdmin}, Traits: CompletesLater},
})

// ClusterSSHKeys is the job that replaces the candidates' SSH keys if they do not match the cluster's
// settings. The master submits it.
var ClusterSSHKeys = declare(Job[NoRequest]{
	Info: Info{ID: opcode.ClusterSSHKeys, Needs: Needs{Permission: cluster.PermissionAdmin}, Traits: CompletesLater},
})
