package accessops

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/pki"
)

// stepAdvise is the step that gives follow-up advice after a person or SSH keys have been removed. Its
// value is stored in jobs, so it must not change.
const stepAdvise roles.StepKind = "farewell"

// adviseAfterRemoval warns about things that the administrator must review after a person has lost
// access: a remote API user with the same name, the person's unused join tokens, and the secrets that
// the person could read. hadSSH is true if the person lost SSH keys.
func adviseAfterRemoval(r *engine.Run, op *adminRequest, hadSSH bool) {
	s := r.State()
	for _, u := range s.RAPI.Users {
		if op.Remove && strings.EqualFold(u.Name, op.Name) {
			r.ReportWarning("rapi-user-stays", finding.About(finding.KindPerson, op.Name),
				fmt.Sprintf("the RAPI user %s (permission %s) stays, and can log in with a password", u.Name, u.Permission),
				finding.RunInCluster("gnt-cluster rapi-user remove "+safetext.QuoteWord(u.Name)).WithCondition("if that is the same person"))
		}
	}

	if op.Remove {
		warnOfAdmissions(r, op.Name)
	}

	if names := listSecrets(s); names != "" && hadSSH {
		r.ReportWarning("secrets-known", []finding.Subject{{Kind: finding.KindPerson, Name: op.Name, Detail: names}},
			"whoever had the SSH keys could read the secrets of services", replaceSecrets)
	}
}

// WarnOfRecoveryKey reports a warning if the given command revokes a key that can decrypt the recovery
// key.
func WarnOfRecoveryKey(r *engine.Run, command func() (kind string, body any)) {
	if kind, body := command(); kind == state.KindAdmin || kind == state.KindAdmins {
		for _, f := range health.WarnOfRecoveryKey(r.State(), r.SimulateCommand(kind, body), r.Now()) {
			r.Report(f)
		}
	}
}

// warnOfAdmissions reports a warning for each still usable join token that the named person has
// created.
func warnOfAdmissions(r *engine.Run, person string) {
	for _, a := range slices.SortedFunc(maps.Values(r.State().Admissions), func(a, b pki.Record) int { return a.Created.Compare(b.Created) }) {
		if a.Person == person && a.State == pki.RecordOpen && r.Now().Before(a.Expires) {
			r.Report(finding.Finding{
				Code:     "admission-open",
				Subjects: []finding.Subject{{Kind: finding.KindPerson, Name: person, Detail: "for " + string(a.Name)}},
				Text:     "a machine can still join with a join token that the person has made",
				Until:    new(a.Expires),
				Advisory: true,
				Remedies: []finding.Remedy{finding.RunInCluster("gnt-node tokens revoke " + a.ID.String())},
			})
		}
	}
}

// warnOfKeySources warns about the nodes on which sshd also gets keys from sources that Rolekey cannot
// see. The warning also covers nodes whose sshd configuration is unknown, although the list of
// remaining access omits such nodes.
func warnOfKeySources(r *engine.Run) {
	var nodes []string
	for _, name := range r.Master.ListKeySources() {
		nodes = append(nodes, string(name))
	}
	slices.Sort(nodes)
	if len(nodes) > 0 {
		r.ReportWarning("other-key-sources", finding.About(finding.KindNode, nodes...),
			"sshd also accepts keys that Rolekey cannot see, so revoke the person there, too",
			finding.RunInCluster("gnt-cluster admin found").WithCondition("to see the settings"))
	}
}

// warnOfPersonGrants warns if op removes a person to whom grants still refer by name.
func warnOfPersonGrants(r *engine.Run, op *adminRequest) {
	var names []string
	for _, p := range r.State().ListPersonGrants() {
		if p.Person == op.Name {
			names = append(names, p.Grant.Name)
		}
	}
	if op.Remove && len(names) > 0 {
		r.ReportWarning("grants-name-person", []finding.Subject{{Kind: finding.KindPerson, Name: op.Name, Detail: engine.JoinNodes(names)}},
			"grants still name admin:"+op.Name+", so whoever is added under that name can fetch them",
			finding.RunInCluster("gnt-cluster grants edit").WithCondition("to change that"))
	}
}

var replaceSecrets = finding.RunInCluster("gnt-cluster secret set NAME <FILE").WithCondition("to replace each secret")

// listSecrets returns the comma-separated names of the services' secrets, which the cluster cannot
// replace automatically.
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
