package sshd

import (
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Managed reports whether the cluster manages SSH.
func Managed(v *candmap.View) bool { return v.Map != nil && v.Map.ManagesSSH() }

// ForbidsReach reports whether no node may log in to another. Then root's ssh client is left alone.
func ForbidsReach(v *candmap.View) bool { return v.Map != nil && v.Map.SSHReach == cluster.ReachNone }

// Authorized returns the keys with which the map lets nodes log in to every node.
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

// People returns the administrators whom the map lets log in to every node at that time.
// Until is when that ends, or zero. ListPeopleOn adds those who have a scope.
func People(m *candmap.Map, now time.Time) []sshkeys.Person { return SelectUnexpired(m.People, now) }

// ListPeopleOn returns the administrators whom the map lets log in to a node at that time.
func ListPeopleOn(m *candmap.Map, node cluster.NodeID, now time.Time) []sshkeys.Person {
	return SelectUnexpired(m.ListPeopleOn(node), now)
}

// SelectUnexpired returns the people whose access has not ended at that time.
func SelectUnexpired(people []candmap.Person, now time.Time) []sshkeys.Person {
	var list []sshkeys.Person
	for _, p := range people {
		if p.Until.IsZero() || now.Before(p.Until) {
			list = append(list, sshkeys.Person{Name: p.Name, Keys: p.SSH, From: p.From, Until: p.Until, Options: p.Options})
		}
	}
	return list
}
