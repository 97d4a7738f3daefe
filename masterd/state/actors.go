package state

import (
	"strings"

	"rolekey/cluster"
)

// SelfActor is the actor of what the master does by itself.
const SelfActor = "masterd"

// The parts of other actors.
const (
	userPrefix        = "user "
	certificatePrefix = "administrator "
	nodePrefix        = "node "
	remoteSuffix      = " (RAPI)"
)

// FormatUserActor returns the actor of a user of the remote API.
func FormatUserActor(name string) string { return userPrefix + name + remoteSuffix }

// FormatCertificateActor returns the actor of a person who uses the remote API with a certificate.
func FormatCertificateActor(name string) string { return certificatePrefix + name + remoteSuffix }

// IsRemoteActor reports whether an actor used the remote API over the network.
func IsRemoteActor(actor string) bool { return strings.HasSuffix(actor, remoteSuffix) }

// isRootActor reports whether an actor is root on the master: not the remote API, a node, or
// the master itself.
func isRootActor(actor string) bool {
	return !IsRemoteActor(actor) && actor != SelfActor && !strings.HasPrefix(actor, nodePrefix)
}

// LookUpPermission returns what a remote actor may do. It is empty if the user or the
// certificate does not exist.
func (s *State) LookUpPermission(actor string) cluster.Permission {
	if actor == GanetiSyncActor && s.Ganeti != nil {
		return cluster.PermissionWrite
	}
	who := strings.TrimSuffix(actor, remoteSuffix)
	if name, ok := strings.CutPrefix(who, userPrefix); ok && s.RAPI.User(name) != nil {
		return s.RAPI.User(name).Permission
	}
	if name, ok := strings.CutPrefix(who, certificatePrefix); ok && s.RAPI.AdminNamed(name) != nil {
		return s.RAPI.AdminNamed(name).Permission
	}
	return ""
}
