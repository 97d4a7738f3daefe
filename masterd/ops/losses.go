package ops

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// Plan checks the request against s, and computes the resulting change to the person's record.
func (r AdminRequest) Plan(s *state.State, now time.Time) (roles.AdminPlan, error) {
	return roles.PlanAdmin(s, r.ToAdminRequest(), r.Certificate != nil || s.RAPI.AdminNamed(r.Name) != nil, now)
}

func previewAdmin(s *state.State, r AdminRequest, now time.Time) *state.State {
	p, err := r.Plan(s, now)
	if err != nil {
		return s
	}

	next := roles.PreviewPerson(s, r.Name, p.Next, now)
	next.RAPI.Admins = slices.Clone(next.RAPI.Admins)
	if c := next.RAPI.AdminNamed(r.Name); c != nil && r.Certificate != nil {
		c.Permission = r.Certificate.Permission
		if len(r.Certificate.CSR) > 0 {
			c.Digest = cluster.Digest{} // mark the certificate as replaced; the job issues the new one
		}
	}
	return next
}

func previewAddresses(s *state.State, r NodeModifyRequest, _ time.Time) *state.State {
	n := s.Find(r.Node)
	if n == nil || !r.Moves() {
		return s
	}
	moved := *n
	var err error
	if moved.Addresses, err = r.ResolveAddresses(n); err != nil {
		return s
	}
	return roles.PreviewNode(s, n.UUID, &moved)
}

// DescribeLastKeys returns the warnings and result flags for a job whose change c removes the last SSH
// login to the master or the last recipient key. Both are empty for other changes.
func DescribeLastKeys(c roles.AccessChange) (warnings []roles.Message, results []roles.Flag) {
	add := func(result string, code finding.Code, text string, remedy finding.Remedy) {
		f := finding.Finding{Code: code, Text: text, Advisory: true, Remedies: []finding.Remedy{remedy}}
		warnings = append(warnings, roles.Message{Warning: true, Text: text, Finding: &f})
		results = append(results, roles.Flag{Name: result, Value: true})
	}

	if c.LastLogin {
		add(opcode.ResultLastLogin, "last-login", "This change takes the last SSH login: after it, no administrator can log in to the master",
			finding.RunOnNode("", "gnt-cluster admin add NAME --ssh-key FILE").WithCondition("to give access, as root on the master"))
	}
	if c.LastRecipient {
		add(opcode.ResultLastRecipient, "last-recipient", "This change takes the last recipient key: after it, backups need --recipient",
			finding.RunInCluster("gnt-cluster admin add NAME --recipient KEY").WithCondition("to give one"))
	}
	return warnings, results
}
