package ops

import (
	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/rpc"
)

// AdminRequest is a request to add or remove a person, or to change a person's access.
type AdminRequest struct {
	Name   string `json:"name"`
	Remove bool   `json:"remove,omitempty"`
	Force  bool   `json:"force,omitempty"` // allow the removal of the administrators' last key
	wire.AdministratorAccess
	opcode.Closing
}

// errLoginsForbidden is returned to a remote caller who tries to change users, administrators or the
// remote API's certificate.
var errLoginsForbidden = forbid("users, administrators and the certificate of the remote API are not changed over the remote API",
	"gnt-cluster rapi-user, gnt-cluster admin, gnt-cluster renew-crypto --rapi-certificate")

// ClusterAdmin is the job that changes a person's access or removes the person.
var ClusterAdmin = declare(Job[AdminRequest]{
	Info: Info{
		ID:        opcode.ClusterAdmin,
		Needs:     Needs{Permission: cluster.PermissionAdmin},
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

// ToAdminRequest converts r to the request type of roles.PlanAdmin.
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

// LockRequest is a request either to switch autolock on or off (On) or to replace the cluster's unlock
// key (Shared). The API request, wire.LockSet, also has a code that proves that the user could unlock
// the candidates. That code is omitted here, to keep it out of the stored job.
type LockRequest struct {
	On     *bool   `json:"on,omitempty"`
	Shared *string `json:"shared,omitempty"` // the public half of the cluster's next unlock key

	repeated bool // true if the master itself submits the request; see RepeatLock
}

// RepeatLock is a request to run the autolock job again. The master submits it if a candidate has
// locked its data only after the original job. The new job renews the keys that were readable on that
// candidate's disk.
var RepeatLock = LockRequest{On: new(true), repeated: true}

// ClusterLock is the job that switches autolock of the candidates' data on or off, or replaces the
// cluster's unlock key.
var ClusterLock = declare(Job[LockRequest]{
	Info: Info{
		ID:        opcode.ClusterLock,
		Needs:     Needs{Permission: cluster.PermissionAdmin},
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
