package sshd

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Managed reports whether the cluster manages SSH.
func Managed(v *candmap.View) bool { return v.Map != nil && v.Map.ManagesSSH() }

// ForbidsReach reports whether the map forbids SSH logins between nodes (--ssh-reach=none). In that
// case noded does not configure root's ssh client.
func ForbidsReach(v *candmap.View) bool { return v.Map != nil && v.Map.SSHReach == cluster.ReachNone }

// Authorized returns an entry, with keys and source addresses, for each candidate that m allows to log
// in to all nodes.
func Authorized(m *candmap.Map) []sshkeys.Authorized {
	var list []sshkeys.Authorized
	for _, c := range m.Candidates {
		if len(c.SSH) == 0 || m.SSHReach == cluster.ReachNone || (m.SSHReach == cluster.ReachMaster && c.UUID != m.Master) {
			continue
		}
		list = append(list, sshkeys.Authorized{Node: c.UUID, Keys: c.SSH, From: c.From})
	}
	return list
}

// People returns the administrators whom m allows to log in to every node at the given time. In each
// entry, the field Until is the expiry of the access; zero means never. Administrators who are limited
// to certain nodes are left out; ListPeopleOn includes them.
func People(m *candmap.Map, now time.Time) []sshkeys.Person { return SelectUnexpired(m.People, now) }

// ListPeopleOn returns the administrators whom m allows to log in to node at the time now.
func ListPeopleOn(m *candmap.Map, node cluster.NodeID, now time.Time) []sshkeys.Person {
	return SelectUnexpired(m.ListPeopleOn(node), now)
}

// SelectUnexpired returns the people whose access has not expired at the time now.
func SelectUnexpired(people []candmap.Person, now time.Time) []sshkeys.Person {
	var list []sshkeys.Person
	for _, p := range people {
		if p.Until.IsZero() || now.Before(p.Until) {
			list = append(list, sshkeys.Person{Name: p.Name, Keys: p.SSH, From: p.From, Until: p.Until, Options: p.Options})
		}
	}
	return list
}
