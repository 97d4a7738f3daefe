package cluster

import "fmt"

// Policy says what a node does when its map is stale.
type Policy string

// The policies. With PolicyStrict a node refuses calls while its map is stale. With
// PolicyBestEffort it serves them and reports that; an unreachable node may then
// trust a revoked one for ever.
const (
	PolicyStrict     Policy = "strict"
	PolicyBestEffort Policy = "best_effort"
)

// SSHReach says whose SSH keys the nodes authorize.
type SSHReach string

// The reaches. With ReachCandidates the key of every candidate opens all nodes, as
// in Ganeti. With ReachMaster only the current master's key does. With ReachNone no node
// has SSH access to another, and root's ssh client is left alone.
const (
	ReachCandidates SSHReach = "candidates"
	ReachMaster     SSHReach = "master"
	ReachNone       SSHReach = "none"
)

// FailoverBy says who may move the master role while the master works.
type FailoverBy string

// With FailoverByVoters every voter may take the role, as in Ganeti. With
// FailoverByMaster only the master hands it over.
const (
	FailoverByVoters FailoverBy = "voters"
	FailoverByMaster FailoverBy = "master"
)

// ParsePolicy reads a policy.
func ParsePolicy(s string) (Policy, error) {
	if p := Policy(s); p == PolicyStrict || p == PolicyBestEffort {
		return p, nil
	}
	return "", fmt.Errorf("parse policy %q: want strict or best_effort", clip(s))
}

// ParseSSHReach reads a reach.
func ParseSSHReach(s string) (SSHReach, error) {
	if r := SSHReach(s); r == ReachCandidates || r == ReachMaster || r == ReachNone {
		return r, nil
	}
	return "", fmt.Errorf("parse ssh reach %q: want candidates, master or none", clip(s))
}

// ParseFailoverBy reads who may move the master role.
func ParseFailoverBy(s string) (FailoverBy, error) {
	if f := FailoverBy(s); f == FailoverByVoters || f == FailoverByMaster {
		return f, nil
	}
	return "", fmt.Errorf("parse failover by %q: want voters or master", clip(s))
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Policy) UnmarshalText(b []byte) (err error) {
	*p, err = ParsePolicy(string(b))
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *SSHReach) UnmarshalText(b []byte) (err error) {
	*r, err = ParseSSHReach(string(b))
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *FailoverBy) UnmarshalText(b []byte) (err error) {
	*f, err = ParseFailoverBy(string(b))
	return err
}

// Ports are the TCP ports of one node (gossip also UDP).
type Ports struct {
	Noded   uint16 `json:"noded"`
	Masterd uint16 `json:"masterd"`
	Gossip  uint16 `json:"gossip"`
	RAPI    uint16 `json:"rapi"`
	SSH     uint16 `json:"ssh"`
}

// DefaultPorts are the ports of a node that is not configured otherwise.
var DefaultPorts = Ports{Noded: 1811, Masterd: 1812, Gossip: 1813, RAPI: 5080, SSH: 22}

// Valid reports whether every port is set and no TCP port is used twice.
func (p Ports) Valid() bool {
	seen := map[uint16]bool{0: true}
	for _, n := range [...]uint16{p.Noded, p.Masterd, p.Gossip, p.RAPI, p.SSH} {
		if seen[n] {
			return false
		}
		seen[n] = true
	}
	return true
}

// SSHKey is a public key as sshd knows it: the name of the algorithm and the wire
// format (RFC 4253 §6.6). Package sshkeys parses and checks it.
type SSHKey struct {
	Type string `json:"type"`
	Blob []byte `json:"blob"`
}

// Equal reports whether k and o are the same key.
func (k SSHKey) Equal(o SSHKey) bool { return k.Type == o.Type && string(k.Blob) == string(o.Blob) }
