package ops

import (
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
)

// WarnOfKeptRecipients compares the states before and after a change of people. It returns a warning
// for each recipient key that stays in use although the change revokes the same key, either as an SSH
// key or as the recipient key of another person. Whoever has that key can still decrypt new backups and
// unlock the candidates.
func WarnOfKeptRecipients(before, after *state.State) (list finding.List) {
	revoked := indexLostKeys(before, after)
	if len(revoked) == 0 {
		return nil
	}

	for _, kept := range after.Recipients() {
		if holder, ok := revoked[identifyRecipient(kept.Key)]; ok {
			list = append(list, describeKeptRecipient(kept, holder))
		}
	}
	return list
}

// keyUse is a key in one of its two functions: for SSH logins, or as a recipient key.
type keyUse struct {
	id          string // the fingerprint of an SSH key, or the result of identifyRecipient
	isRecipient bool
}

// indexLostKeys maps the ID of each key that the change takes from a person to that person's name. It
// omits a key that another person gets for the same use, as when a team file renames somebody.
func indexLostKeys(before, after *state.State) map[string]string {
	was, is := indexAdmins(before), indexAdmins(after)
	gained := map[keyUse]bool{}
	for _, a := range after.Admins {
		for _, use := range listOnlyIn(a, was[a.Name]) {
			gained[use] = true
		}
	}

	lost := map[string]string{}
	for _, a := range before.Admins {
		for _, use := range listOnlyIn(a, is[a.Name]) {
			if !gained[use] {
				lost[use.id] = a.Name
			}
		}
	}
	return lost
}

// indexAdmins maps the people of s by name. State.Admin cannot be used, because the people of a
// previewed state are not sorted.
func indexAdmins(s *state.State) map[string]state.Admin {
	index := make(map[string]state.Admin, len(s.Admins))
	for _, a := range s.Admins {
		index[a.Name] = a
	}
	return index
}

// listOnlyIn returns the keys of a that other lacks.
func listOnlyIn(a, other state.Admin) (list []keyUse) {
	for _, k := range a.SSH {
		if !slices.ContainsFunc(other.SSH, k.Equal) {
			list = append(list, keyUse{id: k.Fingerprint()})
		}
	}

	if a.Recipient != "" && a.Recipient != other.Recipient {
		list = append(list, keyUse{id: identifyRecipient(a.Recipient), isRecipient: true})
	}
	return list
}

// identifyRecipient returns the fingerprint of a recipient key that is an SSH key. Other kinds of keys
// are identified by their text, because parsing OpenPGP keys would slow down every removal.
func identifyRecipient(text string) string {
	if !strings.HasPrefix(text, "ssh-") {
		return text
	}
	key, err := recipients.Parse(text)
	if err != nil {
		return text
	}
	return key.Fingerprint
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
