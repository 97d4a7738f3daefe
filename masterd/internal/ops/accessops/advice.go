package accessops

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/masterd/internal/engine"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// stepAdvise follows the removal of a person or of SSH keys. Jobs are stored with this name.
const stepAdvise roles.StepKind = "farewell"

// adviseAfterRemoval names what only the administrator can judge after a person has lost access: a RAPI
// user of the same name, and the secrets that the person could read.
func adviseAfterRemoval(r *engine.Run, op *adminRequest, hadSSH bool) {
	s := r.State()
	for _, u := range s.RAPI.Users {
		if op.Remove && strings.EqualFold(u.Name, op.Name) {
			r.Log(fmt.Sprintf(" - WARNING: The RAPI user %s (permission %s) stays, and can log in with a password. If that is the same person: gnt-cluster rapi-user remove %[1]s",
				u.Name, u.Permission))
		}
	}
	if names := listSecrets(s); names != "" && hadSSH {
		r.Log(fmt.Sprintf(" - WARNING: As root on the nodes, whoever had the SSH keys of %s could read the secrets of services. To replace them: gnt-cluster secret set NAME <FILE, for each of: %s",
			op.Name, names))
	}
}

// warnOfKeySources names the nodes whose sshd also accepts keys that Rolekey cannot see. Unlike the list
// of remaining access, it includes those whose sshd does not tell its configuration.
func warnOfKeySources(r *engine.Run) {
	var nodes []string
	for _, name := range r.Master.ListKeySources() {
		nodes = append(nodes, string(name))
	}
	if slices.Sort(nodes); len(nodes) > 0 {
		r.LogOnce(" - WARNING: sshd also accepts keys that Rolekey cannot see, on " + engine.JoinNodes(nodes) +
			". Revoke the person there, too. gnt-cluster admin found names the settings")
	}
}

// warnOfPersonGrants names the grants that still select a person who is removed.
func warnOfPersonGrants(r *engine.Run, op *adminRequest) {
	var names []string
	for _, p := range r.State().ListPersonGrants() {
		if p.Person == op.Name {
			names = append(names, p.Grant.Name)
		}
	}
	if op.Remove && len(names) > 0 {
		r.Log(fmt.Sprintf(" - WARNING: These grants still name admin:%s, so whoever is added under that name can fetch them: %s. To change that: gnt-cluster grants edit",
			op.Name, engine.JoinNodes(names)))
	}
}

// listSecrets names the secrets of services. The cluster cannot replace them by itself.
func listSecrets(s *state.State) string {
	var names []string
	if s.Grants != nil {
		for _, v := range s.Grants.Values {
			if v.Kind == state.ValueSecret {
				names = append(names, v.Name)
			}
		}
	}
	return strings.Join(names, ", ")
}
