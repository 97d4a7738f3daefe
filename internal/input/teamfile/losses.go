package teamfile

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/times"
)

// Member is a person as the cluster has it.
type Member struct {
	Person
	HasCertificate bool
	OpenNodes      []cluster.Name // that the person's scope opens
}

// Loss is the access that a file takes from a person.
type Loss struct {
	Before Person
	// After has only the access that both the cluster and the file give. It is nil if there is none.
	After *Person
	// IsListed is true if the file has the person, perhaps under another name.
	IsListed bool
	// MovesTo has the places of the file if they have nothing in common with the present ones. No table
	// allows logins from nowhere, so After keeps the present places.
	MovesTo []string
}

// ListLosses compares the file with a cluster. It does not judge the file: a node, tag or network
// that does not exist gives no access. People whose tables cannot be read lose nothing.
func (f *File) ListLosses(members []Member, nodes []Node) (losses []Loss) {
	for _, m := range members {
		if slices.Contains(f.Unread, m.Name) {
			continue
		}
		if want := f.findTable(m, members); want == nil {
			losses = append(losses, Loss{Before: m.Person})
		} else if l, ok := compareTables(m, *want, nodes); ok {
			losses = append(losses, l)
		}
	}
	return losses
}

// findTable returns the table with a member's name, or else the one that renames the member, or nil.
func (f *File) findTable(m Member, members []Member) *Person {
	i := slices.IndexFunc(f.People, func(p Person) bool { return p.Name == m.Name })
	if i < 0 {
		i = slices.IndexFunc(f.People, func(p Person) bool {
			sharesKey := len(intersectKeys(m.Keys, p.Keys)) > 0 || (m.Recipient != "" && isSameRecipient(m.Recipient, p.Recipient))
			return sharesKey && !slices.ContainsFunc(members, func(o Member) bool { return o.Name == p.Name })
		})
	}
	if i < 0 {
		return nil
	}
	return &f.People[i]
}

// compareTables returns what a table takes from a member, and whether that is anything.
func compareTables(m Member, want Person, nodes nodeList) (Loss, bool) {
	after := m.Person
	l := Loss{Before: m.Person, After: &after, IsListed: true}
	after.Keys = intersectKeys(m.Keys, want.Keys)
	after.Until = times.PickEarlierExpiry(m.Until, want.Until)
	if !isSameRecipient(m.Recipient, want.Recipient) {
		after.Recipient = ""
	}

	if len(after.Keys) == 0 {
		after.From = nil
	} else {
		after.On = nodes.intersectScopes(m, want.On)
		if from, ok := nodes.intersectPlaces(m.From, want.From); ok {
			after.From = from
		} else {
			l.MovesTo = want.From
		}
	}

	if formatPerson(after) == formatPerson(m.Person) {
		return l, l.MovesTo != nil
	}
	if len(after.Keys) == 0 && after.Recipient == "" && !m.HasCertificate {
		l.After = nil
	}
	return l, true
}

// intersectKeys returns the present keys that are wanted, with the stricter of each option.
func intersectKeys(present, wanted []Key) (keys []Key) {
	for _, k := range present {
		if i := slices.IndexFunc(wanted, func(w Key) bool { return w.Equal(k.SSHKey) }); i >= 0 {
			k.VerifyRequired = k.VerifyRequired || wanted[i].VerifyRequired
			k.NoTouchRequired = k.NoTouchRequired && wanted[i].NoTouchRequired
			keys = append(keys, k)
		}
	}
	return keys
}

// isSameRecipient compares fingerprints, because a cluster stores an OpenPGP key without its expired parts.
func isSameRecipient(a, b string) bool {
	if a == b {
		return true
	}
	keyA, errA := recipients.Parse(a)
	keyB, errB := recipients.Parse(b)
	return errA == nil && errB == nil && keyA.Fingerprint == keyB.Fingerprint
}

// ApplyLosses returns the tables of the members after the losses.
func ApplyLosses(members []Member, losses []Loss) (people []Person) {
	for _, m := range members {
		if i := slices.IndexFunc(losses, func(l Loss) bool { return l.Before.Name == m.Name }); i < 0 {
			people = append(people, m.Person)
		} else if after := losses[i].After; after != nil {
			people = append(people, *after)
		}
	}
	return people
}
