package rolesync

import (
	"cmp"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// View is a snapshot of the parts of Rolekey's state that MakePlan compares with Ganeti.
type View struct {
	Record     wire.Ganeti
	Master     cluster.Name
	Members    []Member // sorted by name
	MayPromote bool     // value of the cluster setting --rapi-may-promote
	ActiveJobs []int64  // IDs of the unfinished jobs that earlier syncs submitted
}

// Member describes a node of the Rolekey cluster. Reachable, Locked and MasterdDown are meaningful only
// if the data came from the master.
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

// Issue is a problem that a sync could not resolve.
type Issue struct {
	Node cluster.Name `json:"node,omitempty"`
	Text string       `json:"text"` // a one-line message that includes the node's name
	// Revocation is set if the problem may leave a node with access that it has lost in Ganeti.
	Revocation bool `json:"revocation"`
}

// Plan lists the steps that make Rolekey's node roles match Ganeti's. The steps run in the order of the
// fields.
type Plan struct {
	// Ignored is the reason why Ganeti's configuration must be ignored, or empty. If it is set, all
	// other fields are zero.
	Ignored string

	Store      bool           // Rolekey's stored copy of Ganeti's roles must be updated
	Removed    []cluster.Name // nodes that Ganeti has removed since the roles were last stored
	Promote    []cluster.Name
	Successors []cluster.Name // possible new masters, best first; set if the master must be demoted
	Demote     []cluster.Name // nodes to demote; never includes Rolekey's current master
	// PromoteLast lists the nodes to promote that currently do not answer the master. They come last so
	// that they do not delay any demotion.
	PromoteLast []cluster.Name

	KeepsMaster bool    // Ganeti has demoted Rolekey's master, so another node must take over
	Blocked     []Issue // promotions that sync is not allowed to make, with the reasons
}

// MakePlan compares Ganeti's configuration with Rolekey's state, and returns the steps that make the
// roles match.
func MakePlan(cfg ganeti.Config, v View) Plan {
	if why := CheckConfig(cfg, v.Record); why != "" {
		return Plan{Ignored: why}
	}

	cfg = keepMissingNodes(cfg, v.Record)
	p := Plan{Store: v.Record.Recovered}
	if v.Record.Older {
		p.Blocked = []Issue{{Text: OnlyDemotionsText + "; to accept it: " + AcceptCommand}}
	}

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

// NotAdopted is the reason that CheckConfig returns if Rolekey has not adopted a Ganeti cluster, or has
// released it again.
const NotAdopted = "this cluster has adopted no Ganeti"

// CheckConfig checks Ganeti's configuration against Rolekey's adoption record. It returns the reason
// why cfg must be ignored, or "" if its roles can be copied.
func CheckConfig(cfg ganeti.Config, record wire.Ganeti) string {
	switch older := findOlderNode(cfg, record); {
	case record.Mode == "":
		return NotAdopted
	case cfg.UUID != record.UUID:
		return fmt.Sprintf("it is that of Ganeti's cluster %s, but Rolekey has adopted %s", cfg.UUID, record.UUID)
	case cfg.Serial < record.Serial && !record.Older:
		return fmt.Sprintf("its serial number is %d, but Rolekey has the roles of %d; %s may no longer be Ganeti's master",
			cfg.Serial, record.Serial, cfg.Master)
	case older != "" && !record.Older:
		return fmt.Sprintf("its entry for %s is older than the one whose role Rolekey has", older)
	case !isCandidate(cfg, cfg.Master):
		return fmt.Sprintf("its master %s is no master candidate", cfg.Master)
	}
	return ""
}

// FindRole returns the role that Ganeti's configuration gives to a Rolekey node. The parameter
// stored holds the node's name and the role that Rolekey last copied from Ganeti.
//
// There are two cases for a node that is missing from cfg. If a role was copied earlier, the result is
// GanetiRemoved. If not, the node was never in Ganeti, and the result is "".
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

// FindRecord returns the named node's entry in v.Record. If there is no such entry, the result has an
// empty Role.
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

// TakesRoles reports whether the plan demotes any node, including Rolekey's master.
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
	case v.FindRecord(m.Name).AwaitsPromotion: // the master or the administrator promotes it
	case ExplainBlock(v, m) != "":
		p.Blocked = append(p.Blocked, newBlockedIssue(v, m))
	case m.Reachable:
		p.Promote = append(p.Promote, m.Name)
	default:
		p.PromoteLast = append(p.PromoteLast, m.Name)
	}
}

// ExplainBlock returns the reason why sync is not allowed to promote m, or "" if it is allowed.
func ExplainBlock(v View, m Member) string {
	switch {
	case m.Offline:
		return "it is still offline in Rolekey, and gets no grants"
	case v.FindRecord(m.Name).AwaitsPromotion:
		return "it has not got its role back since Rolekey's recovery"
	case v.FindRecord(m.Name).Held || v.Record.Older:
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
	return newPromotionIssue(m.Name, fmt.Sprintf("%s; on Rolekey's master, as root: rolekey node %s %s", ExplainBlock(v, m), command, m.Name))
}

func newPromotionIssue(node cluster.Name, why string) Issue {
	return Issue{Node: node, Text: fmt.Sprintf("%s is not promoted and cannot serve as Ganeti's master: %s", node, why)}
}

// sortDemotions moves the nodes that currently cannot vote to the front of p.Demote. Once they are
// demoted, the remaining demotions need a smaller majority.
func (p *Plan) sortDemotions(v View) {
	slices.SortStableFunc(p.Demote, func(a, b cluster.Name) int {
		return preferTrue(!v.FindMember(a).canVote(), !v.FindMember(b).canVote())
	})
}

func (m Member) canVote() bool { return m.Reachable && !m.Locked && !m.MasterdDown }

// listSuccessors returns the nodes that could take over as Rolekey's master: those that are candidates
// in both Rolekey and Ganeti. Working nodes sort first. Ties are broken in favor of Ganeti's master,
// and then of voters.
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

// ListRoles converts the node roles in cfg to the format that masterd stores.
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
