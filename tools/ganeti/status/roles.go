package status

import (
	"slices"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// NodeRoles holds a node's role in Ganeti and its role in Rolekey.
type NodeRoles struct {
	Name    cluster.Name `json:"name"`
	Ganeti  string       `json:"ganeti"`  // master, candidate, regular, drained, offline, removed, none or unknown
	Rolekey string       `json:"rolekey"` // master, candidate, regular, held or none
	Checked bool         `json:"checked"` // the machine was inspected
}

// ListRoles returns the roles of every node that is in Ganeti or in Rolekey, sorted by name.
func (s Snapshot) ListRoles() []NodeRoles {
	var names []cluster.Name
	for _, n := range s.Config.Nodes {
		names = append(names, n.Name)
	}
	for _, m := range s.View.Members {
		names = append(names, m.Name)
	}
	slices.Sort(names)

	list := []NodeRoles{}
	for _, name := range slices.Compact(names) {
		_, checked := s.Facts[name]
		list = append(list, NodeRoles{name, s.nameGanetiRole(name), s.nameRolekeyRole(name), checked})
	}
	return list
}

func (s Snapshot) nameGanetiRole(name cluster.Name) string {
	i := slices.IndexFunc(s.Config.Nodes, func(n ganeti.Node) bool { return n.Name == name })
	switch {
	case s.Config.UUID == "":
		return "unknown"
	case i < 0 && s.View.FindRecord(name).Role != "":
		return "removed"
	case i < 0:
		return "none"
	case name == s.Config.Master:
		return "master"
	case s.Config.Nodes[i].Offline:
		return "offline"
	case s.Config.Nodes[i].Drained:
		return "drained"
	case s.Config.Nodes[i].Candidate:
		return "candidate"
	}
	return "regular"
}

func (s Snapshot) nameRolekeyRole(name cluster.Name) string {
	switch m := s.View.FindMember(name); {
	case !m.Joined:
		return "none"
	case name == s.View.Master:
		return "master"
	case m.Candidate:
		return "candidate"
	case s.View.FindRecord(name).Held:
		return "held"
	}
	return "regular"
}
