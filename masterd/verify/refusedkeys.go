package verify

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// keyTypeRemedy matches the only remedy that is taken from a node. Any other text stays a part
// of its problem, so that a node cannot have verify recommend a command.
var keyTypeRemedy = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^gnt-cluster modify --ssh-key-type=(ed25519|ecdsa|rsa)( --ssh-key-bits=[0-9]{3,4})?$`)
})

// reportBlockProblem reports a reason why a node's sshd does not honour the cluster's keys.
func (c *check) reportBlockProblem(n *state.Node, problem string) {
	text, remedy, _ := strings.Cut(problem, rpc.RemedyMark)
	if !keyTypeRemedy().MatchString(remedy) {
		text, remedy = problem, ""
	}
	f := c.reportNode(n, CodeNodeSSH, "%s", text)
	if remedy != "" {
		f.setRemedy(RepairNone, "%s", remedy)
	}
	c.noteCause(f, classifySetting(text), n.UUID, cluster.NodeID{})
}

// reportRefusedPeople reports administrators whose keys a node's sshd refuses. It is an error if
// none of their keys is left.
func (c *check) reportRefusedPeople(n *state.Node, a rpc.NodeState) {
	for _, p := range c.held.ListPeopleOn(n.UUID) {
		var prints, reasons []string
		for _, k := range p.SSH {
			if i := slices.IndexFunc(a.RefusedKeys, func(r rpc.RefusedKey) bool { return r.Key.Equal(k) }); i >= 0 {
				prints, reasons = append(prints, sshkeys.Fingerprint(k)), append(reasons, a.RefusedKeys[i].Why...)
			}
		}
		if len(prints) == 0 {
			continue
		}
		why := strings.Join(slices.Compact(slices.Sorted(slices.Values(reasons))), "; ")
		if len(prints) == len(p.SSH) {
			c.reportNode(n, CodeNodeSSH, "Administrator '%s' cannot log in: %s", p.Name, why).
				setRemedy(RepairNone, "change that setting on %s; or, if it is about the key, add one that sshd accepts: gnt-cluster admin modify %s --add-ssh-key FILE", n.Name, p.Name)
			continue
		}
		c.addFinding("WARNING", CodeNodeSSH, "node", string(n.Name), fmt.Sprintf("Administrator '%s' cannot log in with %s: %s", p.Name, joinNames(prints), why)).
			setRemedy(RepairNone, "change that setting on %s; or remove the key: gnt-cluster admin modify %s --remove-ssh-key %s", n.Name, p.Name, prints[0])
	}
}
