package roles

import (
	"slices"
	"time"

	"rolekey/internal/input/teamfile"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

// CodeRecipientRevoked is the code of the warning that a recipient key is dropped or left out, because
// it is revoked as a login.
const CodeRecipientRevoked finding.Code = "recipient-revoked"

const recipientRevoked = "an SSH key that is revoked as a login cannot be a recipient key"

// assumePeople returns a copy of s that has the given people. It derives nothing from them.
func assumePeople(s *state.State, people []state.Admin) *state.State {
	with := *s
	with.Admins = people
	return &with
}

// isRevokedLogin reports whether the recipient key is revoked as a login in s.
func isRevokedLogin(s *state.State, recipient string) bool {
	return len(s.FindRevokedLogins(state.IdentifyLogin(recipient))) > 0
}

// chooseFallback returns the recipient key to store for a person whose key in the state after is revoked
// as a login. That is normally none. But the person keeps the present key if that one is not revoked and
// the candidates could not be unlocked without it, because the change would otherwise be refused.
func chooseFallback(after *state.State, present string, now time.Time) string {
	isNeeded := after.Lock.On && !after.HasValidRecipient(now)
	if !isNeeded || isRevokedLogin(after, present) {
		return ""
	}
	return present
}

// dropRevokedRecipients takes the recipient key out of p.Next if that key will be revoked as a login. It
// warns of this, and of the other recipients that the plan's revoked keys stop being. A request is
// refused only if it offers such a key and cannot revoke a login itself.
func (p *AdminPlan) dropRevokedRecipients(s *state.State, r AdminRequest, now time.Time) error {
	people := slices.DeleteFunc(slices.Clone(s.Admins), func(a state.Admin) bool { return a.Name == r.Name })
	if p.Next != nil {
		people = append(people, *p.Next)
	}
	after := assumePeople(s, people)

	for _, other := range s.ListRegisteredRecipients() {
		if other.Name != r.Name && p.revokesLogin(other.Key) {
			p.takesRecipient = true
			p.Messages = append(p.Messages, warnOfRevokedRecipient(other.Name))
		}
	}

	if p.Next == nil || !isRevokedLogin(after, p.Next.Recipient) {
		return nil
	}

	isNew := p.Next.Recipient != p.Old.Recipient
	if isNew && !r.changesLogin() {
		return refuse(WrongInput, "The key %s is revoked as a login, so it cannot be a recipient key", fingerprintOf(p.Next.Recipient)).
			withHint("Give another key")
	}

	p.Next.Recipient = chooseFallback(after, p.Old.Recipient, now)
	if p.Next.Recipient == "" {
		p.Messages = append(p.Messages, warnOfRevokedRecipient(r.Name))
	} else if isNew {
		p.Messages = append(p.Messages, warnOfPerson(CodeRecipientRevoked, r.Name, "keeps the present recipient key, because "+recipientRevoked,
			adviseModify("to replace it", r.Name, "--recipient KEY")))
	}
	return nil
}

// changesLogin reports whether the request sets, removes or limits SSH keys, or sets a permission.
func (r AdminRequest) changesLogin() bool {
	return r.SSH != nil || len(r.AddSSH)+len(r.RemoveSSH) > 0 || r.From != nil || r.Until != nil || r.On != nil || r.Permission != ""
}

// revokesLogin reports whether the recipient key is one of the SSH keys that the person loses.
func (p *AdminPlan) revokesLogin(recipient string) bool {
	fingerprint := state.IdentifyLogin(recipient)
	for _, k := range p.Lost {
		if k.Fingerprint() == fingerprint {
			return true
		}
	}
	return false
}

// warnOfRevokedRecipient returns the warning that the named recipient is left without a key.
func warnOfRevokedRecipient(name string) Message {
	if name == state.SharedRecipient {
		return makeWarning(CodeRecipientRevoked, nil, "The unlock key is dropped, because "+recipientRevoked,
			finding.RunInCluster("gnt-cluster unlock-key new").WithCondition("to make another one"))
	}
	return warnOfPerson(CodeRecipientRevoked, name, "is left without a recipient key, because "+recipientRevoked,
		adviseModify("to give another one", name, "--recipient KEY"))
}

// assumeTeam returns a copy of the state that has the people of the team file, with their keys and
// expiries.
func (t *teamPlanner) assumeTeam() *state.State {
	people := make([]state.Admin, len(t.People))
	for i, p := range t.People {
		people[i] = state.Admin{Name: p.Name, Recipient: t.chooseRecipient(p, exportPerson(t.s, p.Name, t.s.Admin(p.Name))), Until: p.Until}
		for _, k := range p.Keys {
			people[i].SSH = append(people[i].SSH, k.SSHKey)
		}
	}

	return assumePeople(t.s, people)
}

// omitRevokedRecipient takes the recipient key out of the normalized team file entry p if that key will
// be revoked as a login, and warns of the line. It reports whether the key is such a key. The parameter
// present is the person's current entry.
func (t *teamPlanner) omitRevokedRecipient(p *teamfile.Person, present teamfile.Person) bool {
	if !slices.Contains(t.revoked, state.Recipient{Name: p.Name, Key: p.Recipient}) {
		return false
	}

	t.addMessage(warnOfFile("%s: The key %s is revoked as a login, so it is no recipient of backups. Replace it in this line, or delete the line",
		teamfile.Place{Name: p.Name, Field: teamfile.FieldRecipient}, fingerprintOf(p.Recipient)))
	p.Recipient = chooseFallback(t.assumed, present.Recipient, t.now)
	return true
}

// markRevokedUnlockKey notes in the plan if the file revokes a login whose key is the cluster's unlock
// key.
func (t *teamPlanner) markRevokedUnlockKey() {
	unlockKey := state.Recipient{Name: state.SharedRecipient, Key: t.s.Lock.Shared}
	if !slices.Contains(t.revoked, unlockKey) {
		return
	}

	for i := range t.plan.People {
		if m := &t.plan.People[i]; m.revokesLogin(unlockKey.Key) {
			m.takesRecipient = true
			t.addMessage(warnOfRevokedRecipient(unlockKey.Name))
		}
	}
}
