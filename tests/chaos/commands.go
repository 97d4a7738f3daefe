package chaos

import (
	"fmt"
	"math/rand/v2"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/tests/chaos/judge"
)

// command is a request that a client may make. It gives the register key a value.
type command struct {
	key, value string
	verb, path string
	body       any
	direct     bool // it is carried out at once, and not by a job
	remote     bool // it is sent over the network
	facts      map[judge.Fact]bool
}

// people are the administrators whose keys the clients change.
var people = []string{"ann", "bob", "cem"}

// choose returns the next command of a client.
func (r *Run) choose(d *rand.Rand) command {
	node := r.world.Nodes()[d.IntN(r.plan.Nodes)]
	switch d.IntN(20) {
	case 0, 1, 2:
		return r.person(d)
	case 3, 4:
		return tag(node, d.IntN(2) == 0)
	case 5, 6:
		return setting(d)
	case 7:
		return renewal(d)
	case 8:
		return command{key: "failover", value: node.Short(), verb: http.MethodPost, path: "/2/failover", body: wire.Failover{To: node.Short()}, direct: true}
	case 9:
		return command{key: "verify", verb: http.MethodPost, path: "/2/verify"}
	}
	return role(node, []string{
		judge.Candidate, judge.Candidate, judge.Candidate, judge.Regular, judge.Returned, judge.Offline, judge.Online, judge.Drained, judge.Undrained,
	}[d.IntN(9)])
}

func role(n Node, value string) command {
	m := wire.NodeModify{AutoPromote: true}
	on, off := true, false
	switch value {
	case judge.Candidate:
		m.MasterCandidate = &on
	case judge.Regular:
		m.MasterCandidate = &off
	case judge.Returned:
		m.MasterCandidate, m.Drained, m.Offline = &off, &off, &off
	case judge.Offline:
		m.Offline = &on
	case judge.Online:
		m.Offline = &off
	case judge.Drained:
		m.Drained = &on
	case judge.Undrained:
		m.Drained = &off
	}
	return command{key: "role/" + n.Short(), value: value, verb: http.MethodPost, path: "/2/nodes/" + n.Short() + "/modify", body: m}
}

// person gives somebody a new key, or takes all access away.
func (r *Run) person(d *rand.Rand) command {
	name := people[d.IntN(len(people))]
	c := command{key: "person/" + name, verb: http.MethodDelete, path: "/2/administrators/" + name + "/access?force=1"}
	if d.IntN(3) > 0 {
		k := r.keys.make(c.key)
		c.value, c.verb = k.ID, http.MethodPut
		c.body = wire.AdministratorAccess{New: d.IntN(2) == 0, SSH: &[]cluster.SSHKey{k.Public}}
	}
	return c
}

// grantTag is the tag of the nodes that get the grant with the same name.
const grantTag = "db"

func tag(n Node, on bool) command {
	c := command{key: "grant/" + n.Short(), verb: http.MethodDelete, path: "/2/nodes/" + n.Short() + "/tags?tag=" + grantTag}
	if on {
		c.value, c.verb = grantTag, http.MethodPut
	}
	return c
}

// sshLeases are the values of the setting ssh_lease, in hours.
var sshLeases = []uint32{24, 36, 48}

func setting(d *rand.Rand) command {
	c := command{verb: http.MethodPut, path: "/2/modify"}
	if d.IntN(2) == 0 {
		hours := sshLeases[d.IntN(len(sshLeases))]
		c.key, c.value, c.body = "setting/ssh-lease", fmt.Sprint(hours), wire.ClusterModify{SSHLeaseSeconds: new(hours * 3600)}
		return c
	}
	may := d.IntN(2) == 0
	c.key, c.value, c.body = "setting/rapi-may-promote", fmt.Sprint(may), wire.ClusterModify{RAPIMayPromote: &may}
	return c
}

func renewal(d *rand.Rand) command {
	w := []wire.Renew{{SSHKeys: true}, {GossipKey: true}, {SigningKeys: true}, {NodeCertificates: true}, {ClusterCertificate: true}, {Authorities: true}}[d.IntN(6)]
	return command{key: "renew", value: fmt.Sprintf("%+v", w), verb: http.MethodPut, path: "/2/renew-crypto", body: w}
}
