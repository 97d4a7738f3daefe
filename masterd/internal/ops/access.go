package ops

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AdminRequest changes the access of a person, or removes all of it.
type AdminRequest struct {
	Name   string `json:"name"`
	Remove bool   `json:"remove,omitempty"`
	Force  bool   `json:"force,omitempty"` // also remove the last key of the cluster
	wire.AdministratorAccess
	opcode.Closing
}

// errLoginsForbidden refuses a remote change of who may log in.
var errLoginsForbidden = forbid("users, administrators and the certificate of the remote API are not changed over the remote API",
	"gnt-cluster rapi-user, gnt-cluster admin, gnt-cluster renew-crypto --rapi-certificate")

// ClusterAdmin changes the access of a person, or removes all of it.
var ClusterAdmin = declare(Job[AdminRequest]{
	Info: Info{
		ID:        opcode.ClusterAdmin,
		Needs:     Needs{state.LevelPeople, cluster.PermissionAdmin},
		Forbidden: errLoginsForbidden,
		Revokes:   opcode.Request.IsRevocation,
		Traits:    InForce | OnlyReportsAfterCommit,
	},
	Preview: previewAdmin,
	About:   func(r AdminRequest) string { return r.Name },
	Hook:    describeMasterHook[AdminRequest](rpc.HookClusterModify),
	Refuse: func(AdminRequest) *roles.PrereqError {
		return Prereq(roles.WrongState, "Only root on the master can change administrators")
	},
})

// ToAdminRequest returns the request for the planner of roles.
func (r AdminRequest) ToAdminRequest() roles.AdminRequest {
	out := roles.AdminRequest{
		Name:      r.Name,
		New:       r.New,
		Remove:    r.Remove,
		Force:     r.Force,
		SSH:       r.SSH,
		AddSSH:    r.AddSSH,
		RemoveSSH: r.RemoveSSH,
		Comments:  r.Comments,
		From:      r.From,
		Until:     r.Until,
		NoEnd:     r.NoEnd,
		Recipient: r.Recipient,
		On:        r.On,
		Options:   r.Options,
	}
	if r.Certificate != nil {
		out.Permission = r.Certificate.Permission
	}
	return out
}

// LockRequest has either On or Shared. The proof in wire.LockSet stays out of the job.
type LockRequest struct {
	On     *bool   `json:"on,omitempty"`
	Shared *string `json:"shared,omitempty"` // the public half of the cluster's next unlock key

	repeated bool // by the master itself
}

// RepeatLock has the master renew the keys that a candidate has locked late.
var RepeatLock = LockRequest{On: new(true), repeated: true}

// ClusterLock locks or unlocks the data of the candidates, or replaces the cluster's own unlock key.
var ClusterLock = declare(Job[LockRequest]{
	Info: Info{
		ID:        opcode.ClusterLock,
		Needs:     Needs{state.LevelPeople, cluster.PermissionAdmin},
		Forbidden: forbid("the locks of master candidates are not changed over the remote API", "gnt-cluster modify --autolock, gnt-cluster unlock-key new"),
	},
	About: func(r LockRequest) string {
		switch {
		case r.repeated:
			return ""
		case r.On == nil:
			return "unlock key"
		case *r.On:
			return "on"
		}
		return "off"
	},
	Hook: describeMasterHook[LockRequest](rpc.HookClusterModify),
	Refuse: func(LockRequest) *roles.PrereqError {
		return Prereq(roles.WrongState, "Only root on the master may change who can read the disks of master candidates")
	},
})
