package ops

import (
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// WarnOfKeptRecipients compares the states before and after a change of people. It returns a warning
// for each recipient key that the change takes from one person, but that another person or the unlock key
// also has. Whoever has that key can still decrypt new backups and unlock the candidates. Keys that are
// revoked as logins get no warning, because they stop being recipient keys for everybody.
func WarnOfKeptRecipients(before, after *state.State) (list finding.List) {
	had, has := before.ListRegisteredRecipients(), after.ListRegisteredRecipients()
	lost := map[string]string{}
	for _, r := range had {
		if !slices.Contains(has, r) {
			lost[r.Key] = r.Name
		}
	}
	for _, r := range has {
		if !slices.Contains(had, r) { // the key passes to another person, as when a team file renames somebody
			delete(lost, r.Key)
		}
	}

	_, valid := after.SplitRecipients(has)
	for _, kept := range valid {
		if holder, ok := lost[kept.Key]; ok {
			list = append(list, describeKeptRecipient(kept, holder))
		}
	}
	return list
}

// describeKeptRecipient returns the warning that the key which was revoked from the person named holder
// is still the recipient key kept.
func describeKeptRecipient(kept state.Recipient, holder string) finding.Finding {
	f := finding.Finding{
		Code:     "revoked-key-decrypts",
		Severity: finding.Warning,
		Advisory: true,
		Text:     "a revoked key stays a recipient key, so it decrypts new backups and, with autolock, unlocks master candidates",
	}

	detail := "it is the cluster's unlock key"
	remedy := finding.RunInCluster("gnt-cluster unlock-key new")
	if kept.Name != state.SharedRecipient {
		detail = fmt.Sprintf("it is the recipient key of %s", kept.Name)
		remedy = finding.RunInCluster("gnt-cluster admin modify " + kept.Name + " --recipient KEY")
		f.People = []string{kept.Name}
	}

	f.Subjects = []finding.Subject{{Kind: finding.KindPerson, Name: holder, Detail: detail}}
	f.Remedies = []finding.Remedy{remedy.WithCondition("to replace it")}
	return f
}
