package roles

import (
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
)

// removedNode begins the name of a node that has left the cluster, as the state lists it.
const removedNode = "removed-node:"

// planMember plans the change of one person. Only what differs from the record is checked, so a
// table that nobody has touched cannot block the removal of another person.
func (t *teamPlanner) planMember(p teamfile.Person) error {
	old := t.s.Admin(p.Name)
	present := exportPerson(t.s, p.Name, old)
	p, err := t.normalizeTable(p, present)
	if err != nil {
		return err
	}
	hasCert := t.s.RAPI.AdminNamed(p.Name) != nil
	if old == nil && !hasCert && len(p.Keys) == 0 && p.Recipient == "" {
		t.addMessage(warnOfFile("%s has neither a key in force nor a certificate, and is not added", teamfile.Place{Name: p.Name}))
		return nil
	}
	if isSameTable(p, present) {
		return nil
	}
	next, err := t.buildRecord(p, present)
	switch {
	case err != nil:
		return t.placeCause(p, present, err)
	case isSameTable(t.exportResolved(p, next), present):
		return nil
	case next.Expired(t.now):
		t.addMessage(info("The access of %s expired at %s, so the keys open nothing", p.Name, next.Until.Format(time.RFC3339)))
	case len(next.SSH) == 0 && next.Recipient == "" && !hasCert:
		return placeError(teamfile.Place{Name: p.Name}, refuse(WrongState, "%s would have no access left", p.Name).withHint("To remove the person, delete the table"))
	}
	m := t.describeChange(p.Name, next)
	t.plan.People = append(t.plan.People, m)
	t.addMessage(m.Nodes.Messages...)
	return nil
}

// exportResolved returns a table with the spelling of its record, and with the removed nodes that
// the record has dropped.
func (t *teamPlanner) exportResolved(p teamfile.Person, a *state.Admin) teamfile.Person {
	out := exportPerson(t.s, p.Name, a)
	out.From = append(out.From, slices.DeleteFunc(slices.Clone(p.From), func(text string) bool { return !isRemovedNode(text) })...)
	return out
}

// normalizeTable writes a table as the record would be exported, where the two are known to differ.
func (t *teamPlanner) normalizeTable(p, present teamfile.Person) (teamfile.Person, error) {
	if !p.Until.IsZero() {
		p.Until = candmap.Stamp(p.Until)
	}
	p.Recipient = t.chooseRecipient(p, present)
	if slices.Equal(p.From, []string{"anywhere"}) {
		p.From = nil
	}
	if len(p.On) > 0 {
		if p.On = t.resolveRemoved(p.Name, p.On, present.On); len(p.On) == 0 {
			p.On = []string{state.ScopeNone}
		}
	}
	if len(p.From) > 0 {
		if p.From = t.resolveRemoved(p.Name, p.From, present.From); len(p.From) == 0 {
			return p, placeError(teamfile.Place{Name: p.Name, Field: teamfile.FieldFrom}, refuseRemovedOrigins(p.Name))
		}
	}
	return p, nil
}

func refuseRemovedOrigins(name string) error {
	return refuse(WrongState, "%s may log in only from nodes that are no longer in the cluster", name).withHint("Name another place, or delete the person's table")
}

// chooseRecipient returns the recipient key that a person is to have. The master drops that of a
// person who has expired, and an OpenPGP key loses its expired parts when it is accepted.
func (t *teamPlanner) chooseRecipient(p, present teamfile.Person) string {
	isOver := func(until time.Time) bool { return !until.IsZero() && !until.After(t.now) }
	text := p.Recipient
	if text != "" && text != present.Recipient {
		if key, err := recipients.Accept(text, t.now); err == nil {
			text = key.Text
		} else if present.Recipient != "" && fingerprintOf(text) == fingerprintOf(present.Recipient) {
			text = present.Recipient // the key has expired since it was stored
		}
	}
	if isOver(p.Until) && (text != present.Recipient || !isOver(present.Until)) {
		return ""
	}
	return text
}

// resolveRemoved returns a list in which nodes that have left the cluster are written as in the
// present list. It leaves out those that the present list lacks.
func (t *teamPlanner) resolveRemoved(name string, list, present []string) (kept []string) {
	for _, text := range list {
		if gone, ok := t.findRemovedNode(text); ok {
			t.addMessage(warnOfFile("%s names node %s, which is no longer in the cluster", teamfile.Place{Name: name}, gone))
			text = removedNode + string(gone)
		}
		if !isRemovedNode(text) || slices.Contains(present, text) {
			kept = append(kept, text)
		}
	}
	return kept
}

func isRemovedNode(text string) bool { return strings.HasPrefix(text, removedNode) }

// findRemovedNode returns the removed node that node:NAME means, if no present one has the name.
func (t *teamPlanner) findRemovedNode(text string) (cluster.Name, bool) {
	ref, ok := strings.CutPrefix(text, state.OriginNode)
	if !ok || t.s.Find(ref) != nil {
		return "", false
	}
	for _, gone := range slices.Backward(t.s.Removed) {
		if strings.HasPrefix(string(gone.Name)+".", strings.ToLower(ref)+".") {
			return gone.Name, true
		}
	}
	return "", false
}

// buildRecord returns the record for a table, by a request for what differs from the present one.
func (t *teamPlanner) buildRecord(p, present teamfile.Person) (*state.Admin, error) {
	r, next := AdminRequest{Name: p.Name}, state.Admin{Name: p.Name}
	if old := t.s.Admin(p.Name); old != nil {
		next = *old
	}
	if !hasSameKeys(p.Keys, present.Keys) {
		r.setKeys(p.Keys)
		next.Comments = nil
	}
	if !isSameSet(p.From, present.From) {
		if r.From = new(slices.DeleteFunc(slices.Clone(p.From), isRemovedNode)); len(*r.From) == 0 && len(p.From) > 0 {
			return nil, refuseRemovedOrigins(p.Name)
		}
	}
	if !isSameSet(p.On, present.On) {
		r.On = &p.On
	}
	if p.Recipient != present.Recipient {
		r.Recipient = &p.Recipient
	}
	next.Until = p.Until // into would refuse one that has passed
	return &next, r.into(t.s, &next, t.now)
}

func (r *AdminRequest) setKeys(keys []teamfile.Key) {
	r.SSH, r.Comments = new([]cluster.SSHKey), map[string]string{}
	for _, k := range keys {
		*r.SSH, r.Comments[k.Fingerprint()], r.Options = append(*r.SSH, k.SSHKey), k.Comment, r.Options.With(k.SSHKey, k.KeyOptions)
	}
}

// placeCause adds to an error the part of a table without which it does not occur.
func (t *teamPlanner) placeCause(p, present teamfile.Person, err error) error {
	isCause := func(change func(*teamfile.Person)) bool {
		without := p
		change(&without)
		_, other := t.buildRecord(without, present)
		return other == nil || other.Error() != err.Error()
	}
	at := teamfile.Place{Name: p.Name}
	switch {
	case isCause(func(p *teamfile.Person) { p.Recipient = "" }):
		at.Field = teamfile.FieldRecipient
	case isCause(func(p *teamfile.Person) { p.On = nil }):
		at.Field = teamfile.FieldOn
	case isCause(func(p *teamfile.Person) { p.From = nil }):
		at.Field = teamfile.FieldFrom
	case isCause(func(p *teamfile.Person) { p.Keys = nil }):
		at.Field = teamfile.FieldKeys
		for i := 1; at.Item == 0 && i <= min(len(p.Keys), candmap.MaxPersonKeys); i++ {
			if !isCause(func(p *teamfile.Person) { p.Keys = p.Keys[:i] }) {
				at.Item = i
			}
		}
	}
	return placeError(at, err)
}
