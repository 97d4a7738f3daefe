package ops

import (
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// JoinTokenCreate is the operation that creates a join token. If a node is being re-added, package
// state checks that the node's role has already been revoked.
var JoinTokenCreate = declareCall(Call[wire.Admit]{
	Info: joinTokenRecord.attachTo(Info{ID: "ADMISSION_CREATE", Needs: Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true}),
	Validate: func(r wire.Admit) error {
		if r.TTLSeconds < 0 || r.TTLSeconds > int64(pki.MaxTTL/time.Second) {
			return RefuseInput("A join token is valid for at most %d days", pki.MaxTTL/(24*time.Hour))
		}
		for _, tag := range r.Tags {
			if err := cluster.CheckTag(tag); err != nil {
				return RefuseInput("%v", err)
			}
		}
		return nil
	},
	Check: func(s *state.State, r wire.Admit) error {
		if r.Readd && s.NodeByName(r.Name) == nil {
			return cluster.Errorf(cluster.CodeNotFound, "Node %s is not in the configuration", r.Name)
		}
		return nil
	},
	CheckRemote: checkRemoteJoinToken,
})

// JoinTokenRevoke is the operation that revokes the join token with the given ID.
var JoinTokenRevoke = declareCall(Call[cluster.UUID]{
	Info: revokedJoinTokenRecord.attachTo(Info{ID: "ADMISSION_REVOKE", Needs: Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true}),
})

// ReadNodeOptions extracts the options for the new node from a request for a join token.
func ReadNodeOptions(r wire.Admit) pki.NodeOptions {
	w := pki.NodeOptions{SSHPort: r.SSHPort, MasterCapable: r.MasterCapable, VMCapable: r.VMCapable}
	if r.SecondaryIP != nil {
		w.Secondary = *r.SecondaryIP
	}
	return w
}

// checkRemoteJoinToken refuses a remote request for a join token if it would raise privileges beyond
// what the cluster's settings allow. A join can do that, because the new node becomes a master
// candidate if it is master capable and the candidate pool has room.
func checkRemoteJoinToken(s *state.State, body wire.Admit) error {
	if s.IsMarked(body.Name) {
		// The node is marked because a person with access to only some nodes is or was root on it. Such
		// a node is never admitted as master capable.
		return nil
	}

	old := s.NodeByName(body.Name)
	capable := true
	if old != nil {
		capable = old.Flags.MasterCapable
	}
	if m := body.MasterCapable; m != nil {
		if old != nil && *m != capable && !s.Params.MasterCapabilityRAPIModifiable {
			return cluster.Errorf(cluster.CodeForbidden, "the master_capable flag cannot be changed over RAPI in this cluster").
				WithHint("on the master, as root: gnt-node add --readd --master-capable=%t %s, "+
					"or gnt-cluster modify --master-capability-rapi-modifiable=yes", *m, body.Name)
		}
		capable = *m
	}

	if capable && !s.Params.RAPIMayPromote {
		readd := ""
		if old != nil {
			readd = "--readd "
		}
		return cluster.Errorf(cluster.CodeForbidden, "the node would become a master candidate, and RAPI may not promote nodes in this cluster").
			WithHint(
				`ask for it with "master_capable": false; or on the master, as root: gnt-node add %s%s, or gnt-cluster modify --rapi-may-promote=yes`,
				readd, body.Name)
	}
	return nil
}
