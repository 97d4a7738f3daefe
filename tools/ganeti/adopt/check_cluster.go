package adopt

import (
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/ganeti"
)

// explainNoPersonKey returns the Problem to report when no emergency SSH key gives access to all nodes.
// The remedy suggests adding such a key on every node. The suggested path is that of a key file which
// this machine's sshd reads. If a node refuses a key that it has, the remedy begins with that node.
func (s *snapshot) explainNoPersonKey() Problem {
	p := Problem{
		Text: "No person's key opens all nodes by itself, so nobody could log in after Rolekey's leases have ended. " +
			"A key that root's ssh on a node offers does not count",
		Remedy: "authorize the same key, without options, on each node: with the program that distributes your keys, or with /usr/sbin/gnt-cluster command " +
			safetext.QuoteWord(`echo "PUBLIC KEY" >>`+safetext.QuoteWord(s.findNode(s.self).facts.NameSiteFile())),
	}

	for _, n := range s.selectNodes(node.hasFacts) {
		if o := n.facts.FindObstacle(); o != nil {
			p.Text += fmt.Sprintf(". On %s, %s", n.Name, o.Describe())
			p.Remedy = fmt.Sprintf("on %s, %s; if a node lacks the key, %s", n.Name, o.Advise(), p.Remedy)
			break
		}
	}
	return p
}

// hasPersonKey reports whether the same emergency key is authorized on all inspected nodes.
func (s *snapshot) hasPersonKey() bool {
	nodes := s.selectNodes(node.hasFacts)
	count := map[string]int{}
	for _, n := range nodes {
		for _, key := range s.keys.ListEmergencyKeys(n.facts) {
			count[key]++
			if count[key] == len(nodes) {
				return true
			}
		}
	}
	return len(nodes) == 0
}

// checkPersonKey requires an emergency key that is authorized on all nodes. The check applies only to a
// full adoption that has yet to finish removing Ganeti's keys.
func (s *snapshot) checkPersonKey() []Problem {
	retires := !s.hasTakenOver() || slices.ContainsFunc(s.nodes, func(n node) bool { return n.facts.OffersOwnKey })
	if s.want.Mode == cluster.GanetiFull && retires && !s.hasPersonKey() {
		return []Problem{s.explainNoPersonKey()}
	}
	return nil
}

func (s *snapshot) checkAdmin() []Problem {
	admin := s.want.Admin
	if admin == nil {
		return nil
	}

	var l problemList
	person, listed := s.findPerson(admin.Name)
	for _, key := range admin.Fingerprints {
		l.addIf(s.keys.FindOrigin(ganeti.KeyLine{Fingerprint: key}) != "",
			fmt.Sprintf("The key %s of --ssh-key is one of Ganeti's", key), "give a key that only the person has")
		l.addIf(listed && !slices.ContainsFunc(person.SSH, func(k wire.PersonKey) bool { return k.Fingerprint == key }),
			fmt.Sprintf("The administrator %s exists, and lacks the key %s", admin.Name, key), "leave --admin out, and use rolekey cluster admin modify")
	}
	return l.problems
}

// checkCluster checks that the existing Rolekey cluster is suitable for the adoption or, if there is no
// cluster yet, that one can be created.
func (s *snapshot) checkCluster() []Problem {
	var l problemList
	switch own := s.findNode(s.self); {
	case s.stateErr != nil:
		l.addIf(true, "Rolekey's master does not answer: "+s.stateErr.Error(),
			"start a majority of its voters; without one, rolekey ganeti release gives Ganeti its keys back")
	case s.hasCluster():
		return slices.Concat(s.checkSettings(), s.checkMode(), s.checkMembers())
	case own.hasFacts() && own.statusErr == nil:
		l.addIf(len(s.want.Recipients) == 0, "Nobody is named who can save the cluster when a majority of its voters is lost",
			"give --recovery-recipient FILE.pub with a key that stays with the team, such as the emergency SSH key")
	}
	return l.problems
}

func (s *snapshot) checkSettings() []Problem {
	var l problemList
	info := s.state.Info

	l.addIf(s.want.Name != "" && s.want.Name != info.Name,
		fmt.Sprintf("This machine is in Rolekey's cluster %s, and --name says %s", info.Name, s.want.Name), "leave --name out")
	l.addIf(info.Rolekey.RecoveryKeys == 0, "Rolekey's cluster has no recovery key",
		"on its master: rolekey cluster recovery-key new --recovery-recipient FILE.pub")
	l.addIf(info.Rolekey.FeatureLevel < cluster.MinFeatureLevel,
		fmt.Sprintf("Rolekey's cluster is at feature level %d, and needs %d", info.Rolekey.FeatureLevel, cluster.MinFeatureLevel),
		"upgrade all its nodes; rolekey cluster status names what holds the level")
	l.addIf(info.Rolekey.QueueDrained, "Rolekey's job queue is drained", "on its master: rolekey cluster queue undrain")
	l.addIf(s.want.Mode == cluster.GanetiFull && info.Rolekey.MasterIP != "",
		"Rolekey's cluster has an address of its own, and Ganeti keeps the cluster address",
		"on its master: rolekey cluster modify --no-master-ip")

	for _, p := range s.state.People {
		l.addIf(len(p.On) > 0, fmt.Sprintf("%s has a scope, but root on any node of Ganeti has Ganeti's shared secrets", p.Name),
			fmt.Sprintf("if the person may be root on all nodes, on Rolekey's master: rolekey cluster admin modify %s --on all, or remove the person", p.Name))
	}
	return l.problems
}

func (s *snapshot) checkMode() []Problem {
	var l problemList
	record := s.state.Record
	l.addIf(record.Mode != "" && record.UUID != s.cfg.UUID, fmt.Sprintf("Rolekey's cluster has adopted another cluster of Ganeti, %s", record.UUID),
		"run rolekey ganeti release on that cluster's master")
	full := s.isFull() || slices.ContainsFunc(s.nodes, func(n node) bool { return n.facts.Installed == cluster.GanetiFull })
	l.addIf(s.want.Mode == cluster.GanetiPeopleOnly && full, "Rolekey has taken over root's SSH keys, or has begun to",
		"leave --people-only out, or give the keys back first: rolekey ganeti release")
	return l.problems
}

// checkMembers returns a problem for each Rolekey node that cannot, or must not, be given the role that
// the node has in Ganeti. For example, the node may be offline in Rolekey, or the administrator may
// have demoted the node in Rolekey.
func (s *snapshot) checkMembers() (problems []Problem) {
	for _, m := range s.state.Nodes {
		l := problemList{node: m.Name}
		n := s.findNode(m.Name)
		foreign := n.Name == ""

		l.addIf(foreign && m.MasterCandidate && (s.state.Record.Mode == "" || m.Name == s.state.Info.Master),
			"it is a candidate in Rolekey, but no node of Ganeti",
			fmt.Sprintf("move Rolekey's master to a node of Ganeti (rolekey cluster master-failover); "+
				"there: rolekey node modify --master-candidate=no %s", m.Name))
		l.addIf(!foreign && m.Offline, "it is offline in Rolekey", fmt.Sprintf("if you trust it, on Rolekey's master: rolekey node modify --offline=no %s", m.Name))

		barred := m.Drained || !m.MasterCapable || s.isHeld(m.Name) || !s.state.Info.Rolekey.RAPIMayPromote
		if s.want.Mode == cluster.GanetiFull && !s.hasTakenOver() && n.Candidate && !m.MasterCandidate && !m.Offline && barred {
			l.problems = append(l.problems, explainUnpromoted(m.Name, "root has demoted or drained it, or has forbidden promotions"))
		}

		problems = append(problems, l.problems...)
	}
	return problems
}
