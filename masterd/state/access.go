package state

import (
	"slices"
	"strings"

	"rolekey/candmap"
)

// Access maps the name of each person or remote API user to the kinds of access that they have, such as
// "SSH" or "password". The cluster's unlock key is listed under the empty name.
type Access map[string][]string

// Access returns the kinds of access that each person and each user of the remote API has. The result
// also lists the cluster's unlock key, if there is one.
func (s *State) Access() Access {
	out := Access{}
	add := func(name, kind string, has bool) {
		if has {
			out[name] = append(out[name], kind)
		}
	}

	for _, a := range s.Admins {
		add(a.Name, "SSH", len(a.SSH) > 0)
		add(a.Name, "recipient key", a.Recipient != "")
	}
	for _, c := range s.RAPI.Admins {
		add(c.Name, "certificate", true)
	}
	for _, u := range s.RAPI.Users {
		add(u.Name, "password", true)
	}
	add("", "unlock key", s.Lock.Shared != "")

	return out
}

// Without returns, for each name, the kinds of access that are in a but not in b.
func (a Access) Without(b Access) Access {
	out := Access{}
	for name, kinds := range a {
		for _, k := range kinds {
			if !slices.Contains(b[name], k) {
				out[name] = append(out[name], k)
			}
		}
	}
	return out
}

// setAccess fills in two of the roster's settings in out: the access hashes, which identify the
// currently valid passwords, certificates and other access, and the status of autolock.
func (s *State) setAccess(out *candmap.Settings) {
	out.Access = append(joinHashes(s.listAccessItems()...), s.joinGrantHashes()...)
	if s.Lock.Generation > 0 {
		out.Lock = &candmap.Lock{On: s.Lock.On, Generation: s.Lock.Generation}
	}
}

// adoptAccess updates the access in an outdated state during a recovery. m is the newest map, and set
// holds the settings of its roster. Access that neither of them confirms is removed, and the people
// whom m lists are added. A map of format 1 lists no people, and confirms nothing.
func (d *draft) adoptAccess(m *candmap.Map, set *candmap.Settings) {
	if m.People == nil || set == nil {
		d.Admins = nil
		d.Lock.Shared = ""
		d.adoptLock(nil)
		return
	}

	d.FeatureLevel = max(d.FeatureLevel, LevelPeople)
	old := *d.State
	known := readHashes(set)
	d.Admins, d.RAPI.Admins = nil, nil

	for _, name := range old.AdminNames() {
		d.adoptPerson(old.describeAccess(name, findPerson(m, name) != nil), m, known)
	}
	for _, p := range m.ListAllPeople() {
		if d.Admin(p.Name) == nil {
			d.Admins = append(d.Admins, d.makeAdmin(&p, adoptScope(m, p.Name, nil, known)))
		}
	}
	slices.SortFunc(d.Admins, func(a, b Admin) int { return strings.Compare(a.Name, b.Name) })
	d.dropScopedPowers()

	d.RAPI.Users = notEmpty(slices.DeleteFunc(slices.Clone(d.RAPI.Users), func(u RAPIUser) bool { return !known.has(accessItem{User: &u}) }))
	if !known.has(accessItem{Shared: d.Lock.Shared}) {
		d.Lock.Shared = ""
	}

	d.suspendUnconfirmedGrants(m, known)
	d.adoptSwitches(known)
	d.adoptLock(set.Lock)
}

func (d *draft) makeAdmin(p *candmap.Person, scope *Scope) Admin {
	return Admin{Name: p.Name, SSH: p.SSH, From: notEmpty(p.From), Until: p.Until, Changed: d.now, Scope: scope, Options: p.Options}
}

// adoptPerson copies a person's access from an outdated state to the recovered one. It keeps only the
// parts that are confirmed by m, the newest map, or by known, the access hashes in that map's roster.
func (d *draft) adoptPerson(p personAccess, m *candmap.Map, known hashSet) {
	old := p.whole.Admin
	certified := p.whole.Cert != nil && known.has(p.whole, p.cert)
	if certified {
		d.RAPI.Admins = append(d.RAPI.Admins, *p.whole.Cert)
	}

	if old == nil {
		return
	}
	if known.has(p.whole, p.record) {
		d.Admins = append(d.Admins, *old)
		return
	}

	a := Admin{Name: old.Name, Until: old.Until, Changed: d.now}
	listed := findPerson(m, old.Name)
	if listed != nil {
		a = d.makeAdmin(listed, adoptScope(m, old.Name, old, known))
	} else {
		a.Scope = adoptUnlistedScope(old, known)
	}
	if known.has(p.recipient) {
		a.Recipient = old.Recipient
	}

	if listed != nil || a.Recipient != "" || (certified && (!a.Until.IsZero() || a.Scope != nil)) {
		d.Admins = append(d.Admins, a)
	}
}

// adoptLock takes over the autolock setting of the newest roster during a recovery; nil means off. It
// makes the candidates create new lock keys, because some recipient keys may have been removed. The
// candidates are listed in Lock.Exposed, because the old state contains old keys of the cluster. If
// nobody is left who could unlock the candidates, autolock is turned off.
func (d *draft) adoptLock(newest *candmap.Lock) {
	if newest == nil {
		newest = new(candmap.Lock)
	}

	changed := newest.On || d.Lock.On
	d.Lock.On = newest.On
	d.Lock.Generation = max(d.Lock.Generation, newest.Generation)
	if changed {
		d.Lock.Generation++
	}

	if d.checkLock() != nil {
		d.Lock.On = false
	}
	d.expose()
}
