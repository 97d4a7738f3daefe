package roles

import (
	"slices"
	"strings"

	"rolekey/internal/input/teamfile"
	"rolekey/masterd/state"
)

// checkList refuses a list of administrators that is too long, has duplicate names or SSH keys, or
// lacks a person given in t.Readmit.
func (t *teamPlanner) checkList() error {
	if limit := t.s.MaxAdmins() + state.MaxRAPIUsers; len(t.People) > limit {
		return refuse(WrongInput, "The list has %d people, the limit is %d and those who have only a certificate", len(t.People), t.s.MaxAdmins())
	}
	for _, name := range t.Readmit {
		if !t.isListed(name) {
			return refuse(WrongInput, "--readmit %.80q: the file has no such person", name)
		}
	}
	if err := t.checkNames(); err != nil {
		return err
	}
	return t.checkKeyOwners()
}

// checkNames refuses a name that appears twice in the list, and a new name that differs from another
// one only in case.
func (t *teamPlanner) checkNames() error {
	known := t.s.AdminNames()
	seen := map[string]string{}

	for _, p := range t.People {
		other, ok := seen[strings.ToLower(p.Name)]
		if ok && (other == p.Name || !slices.Contains(known, other) || !slices.Contains(known, p.Name)) {
			if slices.Contains(known, p.Name) { // report the error at the new name, not the existing one
				p.Name, other = other, p.Name
			}
			return placeError(teamfile.Place{Name: p.Name}, refuse(WrongInput, "The list also has %.80q; names must differ in more than case", other))
		}

		seen[strings.ToLower(p.Name)] = p.Name
	}
	return nil
}

// checkKeyOwners refuses an SSH key that appears twice in the list or belongs to a master candidate.
func (t *teamPlanner) checkKeyOwners() error {
	nodes := map[string]string{}
	places := map[string]teamfile.Place{}
	for _, n := range t.s.Candidates() {
		for _, k := range n.Keys.SSH {
			nodes[k.Fingerprint()] = string(n.Name)
		}
	}

	for _, p := range t.People {
		for i, k := range p.Keys {
			at := teamfile.Place{Name: p.Name, Field: teamfile.FieldKeys, Item: i + 1}
			if node, ok := nodes[k.Fingerprint()]; ok {
				return placeError(at, refuse(WrongInput, "The SSH key %s belongs to node %s", k.Fingerprint(), node))
			}
			if other, ok := places[k.Fingerprint()]; ok {
				if a := t.s.Admin(p.Name); a != nil && other.Name != p.Name && HasSSHKey(a.SSH, k.SSHKey) {
					// This person already owns the key, so report the error at the other occurrence.
					at, other = other, at
				}
				return placeError(at, refuse(WrongInput, "The SSH key %s is also %s", k.Fingerprint(), other).withHint("A key can be in the file only once"))
			}
			places[k.Fingerprint()] = at
		}
	}
	return nil
}

// checkResult checks the list of administrators that the plan would produce. The list must fit the size
// limits and, with autolock, contain a recipient key that can unlock the candidates. Unless t.Force is
// set, the plan must not remove the last SSH login to the master.
func (t *teamPlanner) checkResult() error {
	if len(t.plan.People) == 0 {
		return nil
	}

	c := t.plan.MakeCommand(t.s)
	after := PreviewPeople(t.s, c, t.now)
	if len(c.Set) > 0 {
		if err := checkRoom(after, &c.Set[0]); err != nil {
			return err
		}
	}

	if after.Lock.On && len(after.Recipients()) == 0 {
		return t.placeLoss(false, refuse(WrongState, "Nobody would have a recipient key, and without one nobody could unlock the master candidates").
			withHint("Give one to a person in the file, or first make one for a safe: gnt-cluster unlock-key new"))
	}

	t.plan.lost = CompareAccess(t.s, after, t.now)
	if last := t.plan.lost.ListGuardedKeys(after.Lock.On); len(last) > 0 && !t.Force {
		hasLogin := slices.ContainsFunc(after.Admins, func(a state.Admin) bool { return CanLogIn(after, &a, t.now) })
		return t.placeLoss(!hasLogin,
			refuse(WrongState, "The file takes away the last %s of the administrators without a scope",
				strings.Join(last, " and the last ")).
				withHint("Give one to a person whose access has not expired. Or repeat the command with --yes-do-it"))
	}
	return nil
}

// placeLoss prefixes err with the location in the team file that removes the last SSH login (if isLogin
// is true) or the last recipient key (otherwise). If the cause is that a person's entry was deleted,
// there is no location, and err is returned unchanged.
func (t *teamPlanner) placeLoss(isLogin bool, err error) error {
	for _, m := range t.plan.People {
		hadIt := m.Old.Recipient != "" && !m.Old.Expired(t.now)
		if isLogin {
			hadIt = CanLogIn(t.s, &m.Old, t.now)
		}

		at := teamfile.Place{Name: m.Name}
		switch {
		case !hadIt || m.Next == nil:
			continue
		case m.Next.Expired(t.now):
			at.Field = teamfile.FieldUntil
		case !isLogin:
			at.Field = teamfile.FieldRecipient
		case m.Next.Scope != nil:
			at.Field = teamfile.FieldOn
		case len(m.Next.SSH) == 0:
			at.Field = teamfile.FieldKeys
		default:
			at.Field = teamfile.FieldFrom
		}
		return placeError(at, err)
	}
	return err
}
