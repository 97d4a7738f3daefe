package rolesync

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/ganeti"
)

// View is the state of Rolekey that a plan depends on.
type View struct {
	Record       wire.Ganeti
	Master       cluster.Name
	Members      []Member // sorted by name
	MayPromote   bool     // the setting rapi-may-promote
	FeatureLevel int
	ActiveJobs   []int64 // of earlier runs
}

// Member is a node of Rolekey. Only the master knows Reachable, Locked and MasterdDown.
type Member struct {
	Name          cluster.Name
	Joined        bool
	Candidate     bool
	Offline       bool
	Drained       bool
	Voter         bool
	MasterCapable bool
	Reachable     bool
	Locked        bool
	MasterdDown   bool
}

// Issue is something that a run leaves open.
type Issue struct {
	Node cluster.Name `json:"node,omitempty"`
	Text string       `json:"text"` // one line, which names the node
	// Revocation is set if a node may keep access that Ganeti has taken from it.
	Revocation bool `json:"revocation"`
}

// Plan says how Rolekey comes to have Ganeti's roles. The steps are in the order of the fields.
type Plan struct {
	Ignored string // why the configuration does not count; then nothing else is set

	Store      bool           // the record differs
	Removed    []cluster.Name // members that the record will list as removed for the first time
	Promote    []cluster.Name
	Successors []cluster.Name // if the master must be demoted: who may follow it, the best first
	Demote     []cluster.Name // never the master
	// PromoteLast has the nodes that do not answer the master. No demotion waits for them.
	PromoteLast []cluster.Name

	KeepsMaster bool    // Ganeti has demoted Rolekey's master
	Blocked     []Issue // promotions that sync may not make
}

// MakePlan compares Ganeti's configuration with Rolekey.
func MakePlan(cfg ganeti.Config, v View) Plan {
	if why := CheckConfig(cfg, v.Record); why != "" {
		return Plan{Ignored: why}
	}
	p := Plan{Store: v.Record.Recovered}
	for _, m := range v.Members {
		stored := v.FindRecord(m.Name)
		role := FindRole(cfg, stored)
		p.compareRecord(stored, role)
		p.compareRole(v, m, role)
	}
	p.sortDemotions(v)
	if p.KeepsMaster {
		p.Successors = listSuccessors(cfg, v)
	}
	return p
}

// NotAdopted is why every configuration is ignored before an adoption and after a release.
const NotAdopted = "this cluster has adopted no Ganeti"

// CheckConfig says why a configuration must be ignored. It returns "" if the configuration counts.
func CheckConfig(cfg ganeti.Config, record wire.Ganeti) string {
	switch {
	case record.Mode == "":
		return NotAdopted
	case cfg.UUID != record.UUID:
		return fmt.Sprintf("it is that of Ganeti's cluster %s, but Rolekey has adopted %s", cfg.UUID, record.UUID)
	case cfg.Serial < record.Serial:
		return fmt.Sprintf("its serial number is %d, but Rolekey has the roles of %d; %s may no longer be Ganeti's master",
			cfg.Serial, record.Serial, cfg.Master)
	case !isCandidate(cfg, cfg.Master):
		return fmt.Sprintf("its master %s is no master candidate", cfg.Master)
	}
	return ""
}

// FindRole returns the role that Ganeti gives a member, or "" if Ganeti never had it.
func FindRole(cfg ganeti.Config, stored wire.GanetiNode) cluster.GanetiRole {
	_, listed := findNode(cfg, stored.Name)
	switch {
	case isCandidate(cfg, stored.Name):
		return cluster.GanetiCandidate
	case listed:
		return cluster.GanetiRegular
	case stored.Role != "":
		return cluster.GanetiRemoved
	}
	return ""
}

// FindRecord returns what the record says of a member. The role is empty if it says nothing.
func (v View) FindRecord(name cluster.Name) wire.GanetiNode {
	if i := slices.IndexFunc(v.Record.Nodes, func(n wire.GanetiNode) bool { return n.Name == name }); i >= 0 {
		return v.Record.Nodes[i]
	}
	return wire.GanetiNode{Name: name}
}

// FindMember returns the member with this name. If there is none, Joined is false.
func (v View) FindMember(name cluster.Name) Member {
	if i := slices.IndexFunc(v.Members, func(m Member) bool { return m.Name == name }); i >= 0 {
		return v.Members[i]
	}
	return Member{Name: name}
}

// TakesRoles reports whether a node is to lose its role.
func (p Plan) TakesRoles() bool { return len(p.Demote) > 0 || p.KeepsMaster }

func (p *Plan) compareRecord(stored wire.GanetiNode, role cluster.GanetiRole) {
	if stored.Role == role {
		return
	}
	p.Store = true
	if role == cluster.GanetiRemoved {
		p.Removed = append(p.Removed, stored.Name)
	}
}

func (p *Plan) compareRole(v View, m Member, role cluster.GanetiRole) {
	switch wanted := role == cluster.GanetiCandidate; {
	case wanted == m.Candidate:
	case wanted:
		p.addPromotion(v, m)
	case m.Name == v.Master:
		p.KeepsMaster = true
	default:
		p.Demote = append(p.Demote, m.Name)
	}
}

func (p *Plan) addPromotion(v View, m Member) {
	switch {
	case ExplainBlock(v, m) != "":
		p.Blocked = append(p.Blocked, newBlockedIssue(v, m))
	case m.Reachable:
		p.Promote = append(p.Promote, m.Name)
	default:
		p.PromoteLast = append(p.PromoteLast, m.Name)
	}
}

// ExplainBlock says why sync may not promote a member. It returns "" if sync may.
func ExplainBlock(v View, m Member) string {
	switch {
	case m.Offline:
		return "it is still offline in Rolekey, and gets no grants"
	case v.FindRecord(m.Name).Held:
		return "it was demoted, drained or set offline in Rolekey, or has its role from an older configuration of Ganeti"
	case !m.Joined:
		return "it has not joined Rolekey"
	case !m.MasterCapable:
		return "it is not master capable in Rolekey"
	case !v.MayPromote:
		return "Rolekey has --rapi-may-promote=no"
	}
	return ""
}

func newBlockedIssue(v View, m Member) Issue {
	command := "promote"
	if m.Offline {
		command = "modify --offline=no"
	} else if m.Drained {
		command = "modify --drained=no"
	}
	return newPromotionIssue(m.Name, fmt.Sprintf("%s; as root: rolekey node %s %s", ExplainBlock(v, m), command, m.Name))
}

func newPromotionIssue(node cluster.Name, why string) Issue {
	return Issue{Node: node, Text: fmt.Sprintf("%s is not promoted and cannot serve as Ganeti's master: %s", node, why)}
}

// sortDemotions puts the nodes that cannot vote first. Without them the others need a smaller majority.
func (p *Plan) sortDemotions(v View) {
	slices.SortStableFunc(p.Demote, func(a, b cluster.Name) int {
		return preferTrue(!v.FindMember(a).canVote(), !v.FindMember(b).canVote())
	})
}

func (m Member) canVote() bool { return m.Reachable && !m.Locked && !m.MasterdDown }

// listSuccessors returns the candidates that stay: those that work before the others, and among
// them Ganeti's master, then the voters.
func listSuccessors(cfg ganeti.Config, v View) (names []cluster.Name) {
	staying := slices.DeleteFunc(slices.Clone(v.Members), func(m Member) bool { return !m.Candidate || !isCandidate(cfg, m.Name) })
	slices.SortStableFunc(staying, func(a, b Member) int {
		return cmp.Or(preferTrue(a.canVote(), b.canVote()), preferTrue(a.Name == cfg.Master, b.Name == cfg.Master), preferTrue(a.Voter, b.Voter))
	})
	for _, m := range staying {
		names = append(names, m.Name)
	}
	return names
}

// preferTrue is a comparison that sorts true before false.
func preferTrue(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// ListRoles returns a configuration's roles as masterd stores them.
func ListRoles(cfg ganeti.Config) wire.GanetiRoles {
	roles := wire.GanetiRoles{UUID: cfg.UUID, Serial: cfg.Serial, Candidates: []cluster.Name{}, Regular: []cluster.Name{}}
	for _, n := range cfg.Nodes {
		if isActiveCandidate(n) {
			roles.Candidates = append(roles.Candidates, n.Name)
		} else {
			roles.Regular = append(roles.Regular, n.Name)
		}
	}
	return roles
}

func findNode(cfg ganeti.Config, name cluster.Name) (ganeti.Node, bool) {
	if i := slices.IndexFunc(cfg.Nodes, func(n ganeti.Node) bool { return n.Name == name }); i >= 0 {
		return cfg.Nodes[i], true
	}
	return ganeti.Node{}, false
}

func isCandidate(cfg ganeti.Config, name cluster.Name) bool {
	n, _ := findNode(cfg, name)
	return isActiveCandidate(n)
}

func isActiveCandidate(n ganeti.Node) bool { return n.Candidate && !n.Offline && !n.Drained }
