package ganetitest

import (
	"context"
	"slices"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
	"rolekey/tools/ganeti"
)

// SiteFile is an additional authorized keys file that sshd reads, but from which Rolekey never removes
// keys.
const SiteFile = "/etc/ssh/userkeys/root"

// SharedKey is the root key that ShareKey gives to all nodes.
var SharedKey = MakeKey("site") + " root@node1"

// ShareKey simulates a cluster created with "gnt-cluster init --no-ssh-init", in which Ganeti does not
// manage keys. Every node gets SharedKey as root's key, and authorizes that key and the given lines.
func (c *Cluster) ShareKey(lines ...string) {
	c.Config.ModifySSHSetup = false
	for _, m := range c.machines {
		m.RootKey, m.Listed, m.Authorized = SharedKey, map[string]string{}, append(slices.Clone(lines), SharedKey)
	}
}

// MakeIdentity returns the signed Identity that the given node would report for one of its SSH
// keys. The parameter line is the public key, which must come from MakeKey. The parameter file is
// the path to report for the private key.
func MakeIdentity(node cluster.Name, line, file string) ganeti.Identity {
	found, _ := signers.Load(DescribeLine(line).Fingerprint)
	signer := found.(ssh.Signer)
	signature, err := signer.Sign(nil, ganeti.FormatClaim(node))
	if err != nil {
		panic(err)
	}
	return ganeti.Identity{Key: sshkeys.KeyOf(signer.PublicKey()), File: file, Signature: ssh.Marshal(signature)}
}

func (m *Machine) addSiteFacts(f *ganeti.Facts) {
	f.Identities, f.KnownHosts = slices.Clone(f.Identities), slices.Clone(m.KnownHosts)
	if m.RootKey != "" {
		f.Identities = append(f.Identities, MakeIdentity(m.Name, m.RootKey, "/root/.ssh/id_rsa"))
	}
	for _, key := range m.OtherKeys {
		f.Identities = append(f.Identities, MakeIdentity(m.Name, key, "/root/.ssh/id_ed25519"))
	}

	const own = "/root/.ssh/authorized_keys"
	for i := range f.Authorized {
		f.Authorized[i].File = own
	}

	f.KeyFiles = &ganeti.KeyFiles{Paths: []string{own, SiteFile}, Written: []string{own}, Lines: slices.Clone(f.Authorized), HasOtherSource: len(m.CommandKeys) > 0}
	for _, line := range describeLines(m.SiteLines) {
		line.File = SiteFile
		f.KeyFiles.Lines = append(f.KeyFiles.Lines, line)
	}
	for _, l := range f.KeyFiles.Lines {
		if !l.HasOptions {
			f.KeyFiles.Emergency = append(f.KeyFiles.Emergency, l.Fingerprint)
		}
	}
}

func (m *Machine) listAccepted() []string {
	return slices.Concat(m.Authorized, m.SiteLines, m.CommandKeys)
}

func (m *Machine) opensWithOwnKey(to *Machine) bool {
	return slices.ContainsFunc(append([]string{m.RootKey}, m.OtherKeys...), func(key string) bool { return hasKey(to.listAccepted(), key) })
}

func appendMissing(lines, more []string) []string {
	for _, line := range more {
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// PredictPins implements ganeti.Machine.
func (m *Machine) PredictPins(ctx context.Context) (obstacles []ganeti.Obstacle, err error) {
	err = m.change(ctx, "PredictPins", func() { obstacles = m.Obstacles })
	return obstacles, err
}

// AskSSHD implements ganeti.Machine.
func (m *Machine) AskSSHD(ctx context.Context, keys []cluster.SSHKey) (map[string]bool, error) {
	accepted := map[string]bool{}
	return accepted, m.change(ctx, "AskSSHD", func() {
		for _, k := range keys {
			accepted[k.Fingerprint()] = slices.Contains(ganeti.ListFingerprints(describeLines(m.listAccepted())), k.Fingerprint())
		}
	})
}

// StoreRecord implements ganeti.Machine.
func (m *Machine) StoreRecord(ctx context.Context, r ganeti.Record) error {
	return m.change(ctx, "StoreRecord", func() { m.Facts.Record = r })
}

// ClearRecord implements ganeti.Machine.
func (m *Machine) ClearRecord(ctx context.Context) error {
	return m.change(ctx, "ClearRecord", func() {
		m.Facts.RetiredEarlier = appendMissing(m.Facts.RetiredEarlier, ganeti.ListFingerprints(describeLines(m.Retired)))
		m.Facts.Record, m.Retired = ganeti.Record{}, nil
	})
}

// RestoreRetired implements ganeti.Machine.
func (m *Machine) RestoreRetired(ctx context.Context) error {
	return m.change(ctx, "RestoreRetired", func() { m.Authorized, m.OffersOwnKey = appendMissing(m.Authorized, m.Retired), true })
}
