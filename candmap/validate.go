package candmap

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"

	"rolekey/cluster"
)

// sshTypes are the key types that may be authorized (RFC 8709, 5656, 4253).
var sshTypes = []string{"ssh-ed25519", "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521", "ssh-rsa"}

// validate checks that the map is well-formed in itself. Follow makes the checks that depend on the
// previous map.
func (m *Map) validate() error {
	if err := m.validateHead(); err != nil {
		return err
	}
	if err := m.Recovery.validate(); err != nil {
		return err
	}
	if len(m.Candidates) < 1 || len(m.Candidates) > MaxCandidates {
		return newFormatError("%d candidates, want 1 to %d", len(m.Candidates), MaxCandidates)
	}

	seen := newSeen()
	// Record the recovery keys, so that no candidate can use one as its signing key. One signature
	// would otherwise count for both a voter and a recovery key.
	for _, k := range m.Recovery.Keys {
		if !seen.add("key", string(k)) {
			return newFormatError("a recovery key is listed twice")
		}
	}

	voters := 0
	master := m.Master.IsZero()
	for i := range m.Candidates {
		c := &m.Candidates[i]
		if i > 0 && bytes.Compare(m.Candidates[i-1].UUID[:], c.UUID[:]) >= 0 {
			return newFormatError("candidates must be sorted by UUID, without duplicates")
		}
		if err := c.validate(seen); err != nil {
			return wrapCode("candidate "+c.UUID.String(), err)
		}

		if c.Voter {
			voters++
		}
		master = master || c.UUID == m.Master
	}

	if err := m.validateShared(); err != nil {
		return err
	}
	if err := m.validateFormat4(); err != nil {
		return err
	}
	if err := m.validatePeople(); err != nil {
		return err
	}

	if voters < 1 || voters > MaxVoters {
		return newFormatError("%d voters, want 1 to %d", voters, MaxVoters)
	}
	if !master {
		return newFormatError("the master is not a candidate")
	}
	return nil
}

func (m *Map) validateHead() error {
	if m.Cluster.IsZero() || !inRange(m.Epoch) || !inRange(m.Version) || m.Roster.IsZero() {
		return newFormatError("cluster, epoch, version and roster must be set")
	}
	if first := m.Epoch == 1 && m.Version == 1; first != m.Previous.IsZero() {
		return newFormatError("previous must be set in every map but the first")
	}
	if err := checkTime("issued", m.Issued); err != nil {
		return err
	}

	if d := m.Lease(); d < MinLease || d > MaxLease {
		return newFormatError("lease of %s, want %s to %s", d, MinLease, MaxLease)
	}
	if d := m.SSHLease(); d < MinSSHLease || d > MaxSSHLease {
		return newFormatError("ssh lease of %s, want %s to %s", d, MinSSHLease, MaxSSHLease)
	}

	if _, err := cluster.ParsePolicy(string(m.Policy)); err != nil {
		return newFormatError("%v", err)
	}
	if _, err := cluster.ParseSSHReach(string(m.SSHReach)); err != nil {
		return newFormatError("%v", err)
	}

	if m.FailoverBy == "" {
		return nil
	}
	if m.People == nil {
		return newFormatError("failover_by in a map without people")
	}
	if _, err := cluster.ParseFailoverBy(string(m.FailoverBy)); err != nil {
		return newFormatError("%v", err)
	}
	return nil
}

func (r Recovery) validate() error {
	n := len(r.Keys)
	if n > MaxRecoveryKeys {
		return newFormatError("%d recovery keys, the limit is %d", n, MaxRecoveryKeys)
	}
	if t := int(r.Threshold); (n == 0) != (t == 0) || t > n || t > MaxRecoveryThreshold {
		return newFormatError("recovery threshold %d with %d keys: want 1 to %d, or 0 if there are no keys", t, n, min(n, MaxRecoveryThreshold))
	}

	for i, k := range r.Keys {
		if err := k.validate(); err != nil {
			return wrapCode("recovery", err)
		}
		if i > 0 && bytes.Compare(r.Keys[i-1], k) >= 0 {
			return newFormatError("recovery keys must be sorted, without duplicates")
		}
	}
	return nil
}

func (c *Candidate) validate(seen seen) error {
	if c.UUID.IsZero() || !inRange(c.Incarnation) || c.MasterdPort == 0 {
		return newFormatError("uuid, incarnation and masterd_port must be set")
	}
	if err := seen.checkMember(c.Name, c.Addresses); err != nil {
		return err
	}
	if err := seen.checkPins("client digest", c.Client); err != nil {
		return err
	}

	if err := c.Signing.validate(); err != nil {
		return err
	}
	if !seen.add("key", string(c.Signing)) {
		return newFormatError("the signing key is listed twice")
	}

	if len(c.SSH) > 2 {
		return newFormatError("%d SSH keys, the limit is 2", len(c.SSH))
	}
	if len(c.SSH) > 0 && len(c.From) == 0 {
		return newFormatError("an SSH key without a source network")
	}
	for _, k := range c.SSH {
		if err := validSSHKey(k, sshTypes); err != nil {
			return err
		}
	}
	if len(c.SSH) == 2 && bytes.Equal(c.SSH[0].Blob, c.SSH[1].Blob) {
		return newFormatError("an SSH key is listed twice")
	}
	return validFrom(c.From)
}

// validateShared checks the SSH keys that appear in several candidates' entries. Only the cluster's
// shared key may do so, and that key must be listed for every candidate that has SSH keys. Any other
// duplicate is a mistake or an attack.
func (m *Map) validateShared() error {
	count := map[string]int{}
	holders := 0
	for i := range m.Candidates {
		for _, k := range m.Candidates[i].SSH {
			count[string(k.Blob)]++
		}
		if len(m.Candidates[i].SSH) > 0 {
			holders++
		}
	}

	for _, n := range count {
		if n > 1 && n != holders {
			return newFormatError("an SSH key is listed for several candidates, but not for all")
		}
	}
	return nil
}

func validFrom(from []netip.Prefix) error {
	if len(from) > MaxFrom {
		return newFormatError("%d source networks, the limit is %d", len(from), MaxFrom)
	}
	for i, p := range from {
		if !p.IsValid() || p != p.Masked() || p.Bits() == 0 || p.Addr().Is4In6() || p.Addr().Zone() != "" {
			return newFormatError("source network %q: want a network such as 192.0.2.0/24, with all host bits zero", p)
		}
		if slices.Contains(from[:i], p) {
			return newFormatError("source network %s is listed twice", p)
		}
	}
	return nil
}

// validSSHKey checks the type and the length of a key; package sshkeys parses the rest.
func validSSHKey(k cluster.SSHKey, types []string) error {
	if !slices.Contains(types, k.Type) {
		return newFormatError("SSH key type %.40q is not allowed", k.Type)
	}
	head := append(binary.BigEndian.AppendUint32(nil, uint32(len(k.Type))), k.Type...)
	if len(k.Blob) > MaxSSHBlob || len(k.Blob) <= len(head) || !bytes.HasPrefix(k.Blob, head) {
		return newFormatError("SSH key blob is not a %s key of at most %d bytes", k.Type, MaxSSHBlob)
	}
	return nil
}

// seen detects values that occur twice in a document.
type seen map[string]struct{}

func newSeen() seen { return seen{} }

func (s seen) add(kind, value string) bool {
	k := kind + "\x00" + value
	_, twice := s[k]
	s[k] = struct{}{}
	return !twice
}

// checkMember checks that a node's name and addresses are valid and have not been seen before, and adds
// them to s. It is used for the entries of both maps and rosters.
func (s seen) checkMember(name cluster.Name, addrs []netip.Addr) error {
	if err := name.Check(); err != nil {
		return newFormatError("%v", err)
	}
	if !s.add("name", string(name)) {
		return newFormatError("name %s is listed twice", name)
	}

	if len(addrs) < 1 || len(addrs) > MaxAddresses {
		return newFormatError("%d addresses, want 1 to %d", len(addrs), MaxAddresses)
	}
	for _, a := range addrs {
		if err := cluster.CheckAddr(a); err != nil {
			return newFormatError("%v", err)
		}
		if !s.add("addr", a.String()) {
			return newFormatError("address %s is listed twice", a)
		}
	}
	return nil
}

// checkPins checks a list of one or two digests that must be unique in the document.
func (s seen) checkPins(what string, pins []cluster.Digest) error {
	if len(pins) < 1 || len(pins) > 2 {
		return newFormatError("%d of %s, want 1 or 2", len(pins), what)
	}
	for _, d := range pins {
		if d.IsZero() || !s.add("pin", string(d[:])) {
			return newFormatError("%s %s is zero or listed twice", what, d.Short())
		}
	}
	return nil
}

func inRange(n uint64) bool { return n >= 1 && n < MaxNumber }
