package access

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
)

// A machine's own SSH key can also be an administrator's key, for example on a node that runs Ansible.
// Rolekey's own authorized_keys lines then admit the machine, whatever its role. The nodes do not report
// these lines, so this file finds such access in the newest map.

// addKeysOfPeople adds an entry for each administrator's SSH key with which a machine that has lost its
// role may log in. One entry covers all nodes that accept the key, because one command closes it.
func (a *assessment) addKeysOfPeople(out entries) {
	s := a.getRootKeySearch()
	if len(s.lost) == 0 {
		return
	}

	for _, p := range a.State.HeadMap().ListAllPeople() {
		if a.hasPassed(p.Until) {
			continue
		}

		for _, key := range p.SSH {
			for _, k := range s.lost[key.Fingerprint()] {
				if nodes := s.listOpenedNodes(k, &p); len(nodes) > 0 {
					out.add(s.describeKeyOfPerson(k, &p, nodes))
				}
			}
		}
	}
}

// listOpenedNodes returns the other nodes to which the machine with key k may log in as the person p.
func (s rootKeySearch) listOpenedNodes(k rootAccountKey, p *candmap.Person) (names []cluster.Name) {
	mayHoldMachine := func(from netip.Prefix) bool {
		return !from.IsSingleIP() || s.findOtherOwner(k, from.Addr()) == nil
	}
	// As in mayComeFrom, only the addresses of other nodes are ruled out.
	if len(p.From) > 0 && !slices.ContainsFunc(p.From, mayHoldMachine) {
		return nil
	}

	// The zero time skips the test of the person's expiry, which must allow for the nodes' clocks.
	for _, id := range s.State.ListOpenNodes(s.State.Admin(p.Name), time.Time{}) {
		if n := s.State.Node(id); n != nil && !k.belongsTo(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// describeKeyOfPerson returns a record which states that the machine with key k can log in to nodes as
// the person p.
func (s rootKeySearch) describeKeyOfPerson(k rootAccountKey, p *candmap.Person, nodes []cluster.Name) accessPath {
	f := k.placeInMap()
	f.nodes = nodes
	f.people = []string{p.Name}
	f.setExpiry(p.Until, s.Clocks.Common)

	f.detail = fmt.Sprintf("the administrator %s has the key %s, which %s had in %s",
		p.Name, k.fingerprint, k.describeMachine(), k.file)
	holdsMachine := func(from netip.Prefix) bool { return slices.ContainsFunc(k.addresses, from.Contains) }
	if len(p.From) > 0 && !slices.ContainsFunc(p.From, holdsMachine) {
		f.detail += "; --from admits none of the machine's known addresses, but it may have others"
	}
	f.detail += s.describeOtherHolders(k)

	f.remedies = []finding.Remedy{s.adviseKeyRemoval(p.Name, k.fingerprint), k.adviseDismissal()}
	return f
}

// adviseKeyRemoval returns the command that takes the SSH key with this fingerprint from the named
// person. If the person has no other access, "admin modify" would refuse, so the command removes the
// person.
func (a *assessment) adviseKeyRemoval(name, fingerprint string) finding.Remedy {
	command := "gnt-cluster admin modify " + safetext.QuoteWord(name) + " --remove-ssh-key " + fingerprint

	p := a.State.Admin(name)
	hasOtherAccess := len(p.SSH) > 1 || p.Recipient != "" || a.State.RAPI.AdminNamed(name) != nil
	if !hasOtherAccess {
		command = "gnt-cluster admin remove " + safetext.QuoteWord(name)
	}
	return finding.RunInCluster(command).WithCondition("if nobody needs the key")
}

// placeInMap returns a record which states that Rolekey's own lines admit key k. The record concerns no
// single node. Its ID does not depend on the person's name, so a dismissal outlasts a rename.
func (k rootAccountKey) placeInMap() accessPath {
	return k.describeAccess(remaining.SSHKey, "")
}
