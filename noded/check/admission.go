package check

import (
	"context"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// listPeopleFaults returns the settings of sshd that keep administrators out of the account. The logins
// of candidates do not reveal such a setting if no candidate may log in, or if sshd treats the
// administrators' addresses differently.
func (m *Machine) listPeopleFaults(ctx context.Context, set *sshd.Settings) (faults fault.List, err error) {
	reasons, err := m.explainRefusedPeople(ctx, set)
	lacksKeyFile := len(set.Targets) == 0 && !m.SSH.AsksNoded
	if err != nil || (len(reasons) == 0 && !lacksKeyFile) {
		return nil, err
	}

	// The faults of a login from this machine supply the settings behind the reasons, which the remedies
	// need.
	known, err := m.SSH.Server.ListLoginFaults(ctx, m.SSH.Address, nil)
	for _, text := range reasons {
		f := fault.Fault{Code: fault.LoginRefused, Text: text}
		if i := slices.IndexFunc(known, func(k fault.Fault) bool { return k.Text == text }); i >= 0 {
			f = known[i]
		}
		faults = append(faults, f)
	}

	if lacksKeyFile {
		faults = append(faults, slices.DeleteFunc(known, func(f fault.Fault) bool { return f.Setting != "AuthorizedKeysFile" })...)
	}
	return faults, err
}

// explainRefusedPeople returns the reasons why sshd refuses administrators at every address from which
// they may log in. It omits the reasons that concern a particular key, which checkPeople reports.
//
// If neither an administrator nor a candidate has access, it judges a login from any address, as with an
// emergency key.
func (m *Machine) explainRefusedPeople(ctx context.Context, set *sshd.Settings) (reasons []string, err error) {
	var people []sshkeys.Person
	for _, p := range m.SSH.People {
		people = append(people, sshkeys.Person{Keys: p.Keys, From: p.From})
	}
	if spec, ok := set.AcceptedKeySpec(); ok && len(people) == 0 && m.SSH.NoReach {
		people = []sshkeys.Person{{Keys: []cluster.SSHKey{sshkeys.MakePlaceholder(spec)}}}
	}

	refused, err := m.SSH.Server.JudgePeople(ctx, people)
	for _, r := range refused {
		ofKey, err := m.judgeKeys(ctx, []cluster.SSHKey{r.Key})
		if err != nil {
			return nil, err
		}
		reasons = append(reasons, slices.DeleteFunc(r.Why, func(why string) bool { return slices.Contains(ofKey, why) })...)
	}
	return reasons, err
}
