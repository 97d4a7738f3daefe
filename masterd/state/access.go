package state

import (
	"slices"
	"strings"

	"rolekey/candmap"
)

// Access lists kinds of access by the name of the person or user. The name of the unlock key
// is empty.
type Access map[string][]string

// Access returns the access of everybody.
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

// Without returns what a has and b lacks.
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

// setAccess adds the hashes of all access and the lock to the settings.
func (s *State) setAccess(out *candmap.Settings) {
	out.Access = append(joinHashes(s.listAccessItems()...), s.joinGrantHashes()...)
	if s.Lock.Generation > 0 {
		out.Lock = &candmap.Lock{On: s.Lock.On, Generation: s.Lock.Generation}
	}
}

// adoptAccess removes the access that the newest map and its roster do not confirm, and adds
// the people of that map. A map of format 1 lists no people, and confirms nothing.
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

// adoptPerson keeps those parts of a person's access that the hashes of the newest map confirm.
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

// adoptLock has the candidates make new lock keys, because the list of recipients may have
// become shorter. They count as exposed: the old state has old keys of the cluster. If nobody
// is left who could unlock them, they do not lock their data.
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
