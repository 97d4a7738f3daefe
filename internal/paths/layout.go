// Package paths defines the paths of all of Rolekey's files, and opens Unix sockets with paths of any
// length.
//
// All paths can be relocated to another root directory (--root, ROLEKEY_ROOT), so that a development
// cluster can run many nodes on one machine. A relocated socket path is often longer than the 107 bytes
// that sockaddr_un allows (see unix(7)). Sockets are therefore opened relative to an open directory,
// through /proc/self/fd.
//
// All functions may be used concurrently.
package paths

import (
	"fmt"
	"path/filepath"
)

// Layout provides the paths of Rolekey's files under a root directory. The zero Layout gives the
// standard system paths.
type Layout struct {
	Root string // absolute path of the root directory; empty means /
}

// NewLayout returns the layout below root, which may be a relative path. An empty root means "/".
func NewLayout(root string) (Layout, error) {
	if root == "" {
		return Layout{}, nil
	}

	abs, err := filepath.Abs(root)
	if err != nil {
		return Layout{}, fmt.Errorf("find root directory: %w", err)
	}

	return Layout{Root: abs}, nil
}

// In returns the location of an absolute system path under l.Root.
func (l Layout) In(path string) string { return filepath.Join("/", l.Root, path) }

// ConfigDir holds the local configuration files.
func (l Layout) ConfigDir() string { return l.In("/etc/rolekey") }

// NodedConfig is noded's local configuration.
func (l Layout) NodedConfig() string { return l.In("/etc/rolekey/noded.toml") }

// MasterdConfig is masterd's local configuration.
func (l Layout) MasterdConfig() string { return l.In("/etc/rolekey/masterd.toml") }

// HooksDir holds the administrator's hook scripts, in the same directory layout as Ganeti's.
func (l Layout) HooksDir() string { return l.In("/etc/rolekey/hooks") }

// StateDir holds all persistent state. A node that loses this directory must join the cluster again.
func (l Layout) StateDir() string { return l.In("/var/lib/rolekey") }

// NodeDir holds the node's certificates, their keys and the cluster's CA.
func (l Layout) NodeDir() string { return l.In("/var/lib/rolekey/node") }

// CACert is the cluster's CA certificate.
func (l Layout) CACert() string { return l.In("/var/lib/rolekey/node/ca.pem") }

// ServerCert is the server certificate of noded and masterd.
func (l Layout) ServerCert() string { return l.In("/var/lib/rolekey/node/server.pem") }

// ServerKey is the private key of ServerCert.
func (l Layout) ServerKey() string { return l.In("/var/lib/rolekey/node/server.key") }

// IdentityCert is the client certificate that the node presents when it calls other nodes.
func (l Layout) IdentityCert() string { return l.In("/var/lib/rolekey/node/node.pem") }

// IdentityKey is the private key of IdentityCert.
func (l Layout) IdentityKey() string { return l.In("/var/lib/rolekey/node/node.key") }

// MapDir holds the verified candidate map, the roster (the list of all nodes), and evidence of
// conflicting maps.
func (l Layout) MapDir() string { return l.In("/var/lib/rolekey/map") }

// CurrentMap is the file with the newest verified candidate map and its signatures.
func (l Layout) CurrentMap() string { return l.In("/var/lib/rolekey/map/current.json") }

// RosterDir holds the buckets into which the roster (the list of all nodes) is split, each stored under
// its hash.
func (l Layout) RosterDir() string { return l.In("/var/lib/rolekey/map/roster") }

// EvidenceDir holds pairs of conflicting candidate maps, as evidence that the map's history has forked.
func (l Layout) EvidenceDir() string { return l.In("/var/lib/rolekey/map/evidence") }

// SSHDir holds the SSH key with which a master candidate logs in to other nodes. Regular nodes have no
// such key.
func (l Layout) SSHDir() string { return l.In("/var/lib/rolekey/ssh") }

// SSHKey is the private half of the cluster SSH key.
func (l Layout) SSHKey() string { return l.In("/var/lib/rolekey/ssh/id") }

// SSHPublicKey is the public half of the cluster SSH key.
func (l Layout) SSHPublicKey() string { return l.In("/var/lib/rolekey/ssh/id.pub") }

// MasterdDir holds the files that only masterd may read.
func (l Layout) MasterdDir() string { return l.In("/var/lib/rolekey/masterd") }

// CandidateCert is the candidate's RPC client certificate.
func (l Layout) CandidateCert() string { return l.In("/var/lib/rolekey/masterd/candidate.pem") }

// CandidateKey is the private key of CandidateCert.
func (l Layout) CandidateKey() string { return l.In("/var/lib/rolekey/masterd/candidate.key") }

// NextCandidateKey is the new key that will replace CandidateKey when a renewal completes.
func (l Layout) NextCandidateKey() string { return l.CandidateKey() + ".next" }

// SigningKey is the private key with which a master candidate signs maps and beacons.
func (l Layout) SigningKey() string { return l.In("/var/lib/rolekey/masterd/signing.key") }

// NextSigningKey is the new key that will replace SigningKey when a renewal completes.
func (l Layout) NextSigningKey() string { return l.SigningKey() + ".next" }

// Keyring holds the keys that encrypt masterd's state on disk.
func (l Layout) Keyring() string { return l.In("/var/lib/rolekey/masterd/keyring") }

// UnlockDir holds copies of the key that locks the keyring. There is one copy for each person who may
// unlock the keyring, encrypted to that person.
func (l Layout) UnlockDir() string { return l.In("/var/lib/rolekey/masterd/unlock") }

// NextUnlockDir is the staging directory that replaces UnlockDir when the keyring is locked with a new
// key.
func (l Layout) NextUnlockDir() string { return l.UnlockDir() + ".next" }

// RaftDB is the raft log and stable store.
func (l Layout) RaftDB() string { return l.In("/var/lib/rolekey/masterd/raft.db") }

// SnapshotDir holds raft snapshots.
func (l Layout) SnapshotDir() string { return l.In("/var/lib/rolekey/masterd/snapshots") }

// RecoveryDir holds the recovered cluster state between the time when a recovery is committed and the
// time when it takes effect.
func (l Layout) RecoveryDir() string { return l.In("/var/lib/rolekey/masterd/recovery") }

// RecoveryNote records the candidate map that a recovery last submitted for signing with the recovery
// keys.
func (l Layout) RecoveryNote() string { return l.In("/var/lib/rolekey/masterd/recovery.json") }

// BackupNote describes the last backup that this candidate has made.
func (l Layout) BackupNote() string { return l.In("/var/lib/rolekey/masterd/last-backup.json") }

// CandidateFiles lists all files of a master candidate, in the order in which they must be removed when
// the node loses that role. The order allows for a crash after any removal.
//
// The private keys come first, because they may be compromised. The certificate is kept almost to the
// end. After a crash, the leftover certificate shows the node that it has lost the role, so the node
// removes the remaining files before generating new keys. The keyring comes last, because it is needed
// to read the encrypted files.
func (l Layout) CandidateFiles() []string {
	return []string{
		l.SigningKey(), l.NextSigningKey(), l.CandidateKey(), l.NextCandidateKey(),
		l.RaftDB(), l.SnapshotDir(), l.RecoveryDir() + ".tmp", l.RecoveryDir(), l.RecoveryNote(), l.BackupNote(),
		l.NextUnlockDir(), l.UnlockDir(), l.CandidateCert(), l.Keyring(),
	}
}

// SSConf returns the path of an ssconf file, which publishes one fact about the cluster to other
// programs. The files are named as in Ganeti.
func (l Layout) SSConf(name string) string { return l.In("/var/lib/rolekey/ssconf_" + name) }

// InitMarker exists while `gnt-cluster init` or a join is running, so that a later run
// can clean up after an interrupted one.
func (l Layout) InitMarker() string { return l.In("/var/lib/rolekey/init-in-progress") }

// GrantsDir holds the files that the cluster delivers to this node's services, with one subdirectory
// per grant.
func (l Layout) GrantsDir() string { return l.In("/var/lib/rolekey/grants") }

// LogDir holds the audit logs, and the daemons' logs if they do not use the journal.
func (l Layout) LogDir() string { return l.In("/var/log/rolekey") }

// NodedAudit is noded's audit log.
func (l Layout) NodedAudit() string { return l.In("/var/log/rolekey/noded-audit.log") }

// MasterdAudit is masterd's audit log.
func (l Layout) MasterdAudit() string { return l.In("/var/log/rolekey/masterd-audit.log") }

// RunDir holds the sockets.
func (l Layout) RunDir() string { return l.In("/run/rolekey") }

// LockKey is the plaintext key that unlocks a locked keyring. The file is on an in-memory file system,
// so it disappears at reboot.
func (l Layout) LockKey() string { return l.In("/run/rolekey/lock.key") }

// NodedSock is noded's control socket.
func (l Layout) NodedSock() string { return l.In("/run/rolekey/noded.sock") }

// SSHAgentSock is the socket on which noded provides SSH keys from its memory, with the
// protocol of ssh-agent(1).
func (l Layout) SSHAgentSock() string { return l.In("/run/rolekey/ssh-agent.sock") }

// MasterdSock is masterd's control socket, which serves RAPI.
func (l Layout) MasterdSock() string { return l.In("/run/rolekey/masterd.sock") }

// RosterHosts is a known_hosts file with the host keys of all nodes, and no other lines.
func (l Layout) RosterHosts() string { return l.In("/var/lib/rolekey/node/ssh_known_hosts") }

// SSHDropIn configures root's ssh client: key, port and host key.
func (l Layout) SSHDropIn() string { return l.In("/etc/ssh/ssh_config.d/50-rolekey.conf") }

// SSHDDropIn configures sshd to ask noded for keys.
func (l Layout) SSHDDropIn() string { return l.In("/etc/ssh/sshd_config.d/50-rolekey.conf") }

// SSHDAuthInfo is the drop-in file that makes sshd expose the key with which each session was
// authenticated.
func (l Layout) SSHDAuthInfo() string {
	return l.In("/etc/ssh/sshd_config.d/50-rolekey-authinfo.conf")
}

// SSHDConfig is the configuration of the machine's sshd.
func (l Layout) SSHDConfig() string { return l.In("/etc/ssh/sshd_config") }

// RootHome is root's home directory.
func (l Layout) RootHome() string { return l.In("/root") }
