package cluster

import "fmt"

// Policy specifies what a node does when its candidate map (the signed list of nodes to trust) is
// stale, meaning that the map's lease has expired.
type Policy string

// Values of Policy. With PolicyStrict, a node refuses privileged calls while its candidate map is
// stale. With PolicyBestEffort, the node keeps serving these calls, and reports that it is using a
// stale map. A node that is cut off from the cluster may then trust a revoked node indefinitely.
const (
	PolicyStrict     Policy = "strict"
	PolicyBestEffort Policy = "best_effort"
)

// SSHReach specifies which nodes may log in to the other nodes over SSH.
type SSHReach string

// Values of SSHReach. With ReachCandidates, every master candidate can log in to all nodes, as in
// Ganeti. With ReachMaster, only the current master can. With ReachNone, no node has SSH access to
// another, and Rolekey does not configure root's ssh client.
const (
	ReachCandidates SSHReach = "candidates"
	ReachMaster     SSHReach = "master"
	ReachNone       SSHReach = "none"
)

// FailoverBy specifies who may move the master role to another node while the current master is still
// working.
type FailoverBy string

// Values of FailoverBy. With FailoverByVoters, any raft voter may take over the master role, as in
// Ganeti. With FailoverByMaster, only the master itself may hand the role over.
const (
	FailoverByVoters FailoverBy = "voters"
	FailoverByMaster FailoverBy = "master"
)

// ParsePolicy parses "strict" or "best_effort".
func ParsePolicy(s string) (Policy, error) {
	if p := Policy(s); p == PolicyStrict || p == PolicyBestEffort {
		return p, nil
	}
	return "", fmt.Errorf("parse policy %q: want strict or best_effort", clip(s))
}

// ParseSSHReach parses "candidates", "master" or "none".
func ParseSSHReach(s string) (SSHReach, error) {
	if r := SSHReach(s); r == ReachCandidates || r == ReachMaster || r == ReachNone {
		return r, nil
	}
	return "", fmt.Errorf("parse ssh reach %q: want candidates, master or none", clip(s))
}

// ParseFailoverBy parses "voters" or "master".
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

// Ports lists the TCP ports on which a node listens. The gossip port is also used for UDP.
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

// SSHKey is an SSH public key, given as its algorithm name and its wire encoding (RFC 4253 §6.6).
// Package sshkeys parses and validates such keys.
type SSHKey struct {
	Type string `json:"type"`
	Blob []byte `json:"blob"`
}

// Equal reports whether k and o are the same key.
func (k SSHKey) Equal(o SSHKey) bool { return k.Type == o.Type && string(k.Blob) == string(o.Blob) }
