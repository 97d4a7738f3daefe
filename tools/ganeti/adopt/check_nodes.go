package adopt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/textform"
	"rolekey/tools/ganeti"
)

// The oldest OpenSSH version that supports KnownHostsCommand, which is needed to pin host keys.
const leastSSHMajor, leastSSHMinor = 8, 5

const leastCandidates = 3

// listProblems checks the preconditions for adopting the Ganeti cluster, and returns a problem for each
// violation. Apply repeats this check whenever it inspects the nodes, so the preconditions must also
// hold halfway through an adoption.
func (s *snapshot) listProblems() (problems []Problem) {
	for _, n := range s.nodes {
		problems = append(problems, s.checkNode(n)...)
	}
	return slices.Concat(problems, s.checkPersonKey(), s.checkAdmin(), s.checkCluster(), s.checkReleasable(), s.failedLogins)
}

// problemList collects the problems of one node, or of the cluster.
type problemList struct {
	node     cluster.Name
	problems []Problem
}

func (l *problemList) addIf(fails bool, text, remedy string) {
	if fails {
		l.problems = append(l.problems, Problem{l.node, text, remedy})
	}
}

func (s *snapshot) checkNode(n node) []Problem {
	switch {
	case n.Offline:
		return []Problem{
			{
				n.Name, "it is offline in Ganeti, so it would keep Ganeti's keys",
				"bring it back with /usr/sbin/gnt-node add --readd, or remove it from Ganeti",
			},
		}
	case errors.Is(n.err, ganeti.ErrNoRolekey):
		return []Problem{{n.Name, "Rolekey is not installed, or is too old for this command", "install the package of this machine there"}}
	case n.err != nil:
		return []Problem{{n.Name, "it cannot be inspected: " + n.err.Error(), "make Ganeti's ssh reach it; /usr/sbin/gnt-cluster verify tests that"}}
	}

	return slices.Concat(s.checkSoftware(n), s.checkIdentity(n), s.checkMembership(n))
}

func (s *snapshot) checkSoftware(n node) []Problem {
	l := problemList{node: n.Name}
	own := s.findNode(s.self)
	if n.versionErr != nil {
		l.addIf(true, n.versionErr.Error(), "use a release of Rolekey that knows this version of Ganeti")
	}
	l.addIf(own.hasFacts() && n.facts.RolekeyVersion != own.facts.RolekeyVersion,
		fmt.Sprintf("it has Rolekey %s, and this machine has %s", n.facts.RolekeyVersion, own.facts.RolekeyVersion), "install the same package on all nodes")
	l.addIf(s.want.Mode == cluster.GanetiFull && !canPin(n.facts.OpenSSHVersion),
		fmt.Sprintf("its OpenSSH has the version %q, and pinned host keys need %d.%d", n.facts.OpenSSHVersion, leastSSHMajor, leastSSHMinor),
		"upgrade OpenSSH, or adopt with --people-only")
	l.addIf(s.want.Mode == cluster.GanetiFull && n.statusErr == nil && n.facts.KeyFiles == nil,
		"its noded does not tell which key files sshd reads", "see rolekey noded check on the node; after an upgrade, restart rolekey-noded")

	for _, o := range n.obstacles {
		l.addIf(!o.Uncertain, o.Text, o.Remedy)
	}

	for _, obstacle := range n.facts.Obstacles {
		text, remedy := textform.ParseObstacle(obstacle)
		// Report this finding of "noded check" only if noded answers and the node has not been removed
		// from Rolekey. checkMembership reports the other two cases.
		isNew := n.statusErr == nil && n.status.State != stateRemoved
		l.addIf(isNew, text, cmp.Or(remedy, "see rolekey noded check on the node"))
	}
	return l.problems
}

func canPin(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major > leastSSHMajor || (major == leastSSHMajor && minor >= leastSSHMinor))
}

// checkIdentity checks that the machine at n's address really is node n of this Ganeti cluster. The
// machine must also have a unique Ed25519 host key, so that it can prove its identity.
func (s *snapshot) checkIdentity(n node) []Problem {
	const newKey = "make one there with ssh-keygen -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key, and reload sshd"
	l := problemList{node: n.Name}
	hasNames := n.facts.Name != "" && n.facts.ClusterName != ""
	l.addIf(!hasNames, "the machine at its address lacks Ganeti's ssconf files",
		"if the address is right, run /usr/sbin/gnt-cluster redist-conf on Ganeti's master")
	l.addIf(hasNames && (n.facts.Name != n.Name || n.facts.ClusterName != s.cfg.Name),
		fmt.Sprintf("the machine at its address is %s of Ganeti's cluster %s", n.facts.Name, n.facts.ClusterName),
		"correct its name or address; see /usr/sbin/gnt-cluster verify")
	l.addIf(hasNames && n.facts.Master != s.cfg.Master, fmt.Sprintf("it takes %s for Ganeti's master", n.facts.Master),
		"find out which node is the master; there, run /usr/sbin/gnt-cluster redist-conf and this command")
	l.addIf(n.facts.HostKey == "", "it has no Ed25519 host key", newKey)
	twins := s.selectNodes(func(o node) bool { return o.Name != n.Name && o.facts.HostKey == n.facts.HostKey })
	l.addIf(n.facts.HostKey != "" && len(twins) > 0, "its Ed25519 host key is also that of "+joinNames(twins), "each node needs its own: "+newKey)
	return l.problems
}

func (s *snapshot) checkMembership(n node) []Problem {
	const (
		leave          = "if it has no use there, run rolekey noded leave --yes on the node"
		deleteIdentity = "on the node: rolekey noded leave --yes, which deletes its keys, maps and grants"
	)
	if n.statusErr != nil {
		return []Problem{{n.Name, "its node daemon does not answer: " + n.statusErr.Error(), "on the node: systemctl start rolekey-noded rolekey-masterd"}}
	}

	l := problemList{node: n.Name}
	own := s.findNode(s.self)
	member, listed := s.findMember(n.Name)
	switch knowsOwn := own.hasFacts() && own.statusErr == nil; {
	case n.status.State == stateRemoved:
		l.addIf(true, "it was removed from a cluster of Rolekey, and still has that identity", deleteIdentity)
	case n.status.State == stateInitializing:
		l.addIf(n.Name != s.self, "it has begun to found a cluster of Rolekey", deleteIdentity)
	case !n.isMember():
		l.addIf(listed && member.Joined, "it is a node of Rolekey's cluster, but the machine has lost that identity",
			fmt.Sprintf("if that identity is gone for good, on Rolekey's master: rolekey node remove %s", n.Name))
	case knowsOwn && (!own.isMember() || n.status.Cluster != own.status.Cluster):
		l.addIf(true, fmt.Sprintf("it is in Rolekey's cluster %s (%s), and this machine is not", n.status.ClusterName, n.status.Cluster),
			"to adopt Ganeti into that cluster, join this machine to it; "+leave)
	default:
		l.addIf(n.status.Name != n.Name, fmt.Sprintf("its name in Rolekey is %s", n.status.Name),
			"remove it from Rolekey's cluster; adoption joins it with Ganeti's name")
		l.addIf(n.status.Name == n.Name && s.hasCluster() && !listed, "Rolekey's master does not list it", deleteIdentity)
	}

	return l.problems
}

// describeOneVoter returns a warning that Rolekey will have only one voter, or "" if Ganeti has enough
// master candidates for three voters.
func (s *snapshot) describeOneVoter() string {
	count := len(s.selectNodes(func(n node) bool { return n.Candidate }))
	return describeIf(count < leastCandidates,
		"Ganeti has %d master candidates. With fewer than %d, Rolekey has one voter, "+
			"and can change and revoke nothing while that node is down", count, leastCandidates)
}

// checkCandidateCount requires three master candidates for a full adoption, because afterwards Ganeti's
// ssh depends on a majority of Rolekey's voters. The check is skipped once Rolekey has taken over the
// keys: Ganeti can temporarily have fewer candidates, and the adoption must still be able to finish.
func (s *snapshot) checkCandidateCount() []Problem {
	var l problemList
	text := s.describeOneVoter()
	remedy := "promote nodes: /usr/sbin/gnt-node modify --master-candidate=yes NODE"
	if len(s.nodes) < leastCandidates {
		remedy = "add nodes, or adopt with --people-only"
	}
	l.addIf(text != "" && s.want.Mode == cluster.GanetiFull && !s.hasTakenOver(), text, remedy)
	return l.problems
}
