// Package paths defines the paths of all files, and opens Unix sockets with paths of any
// length.
//
// All paths can be moved below another root (--root, ROLEKEY_ROOT), so that a development
// cluster can run many nodes on one machine. Below such a root, the path of a socket is
// often longer than the 107 bytes in sockaddr_un (unix(7)). So sockets are opened
// relative to an open folder, through /proc/self/fd.
//
// All functions may be used concurrently.
package paths

import "path/filepath"

// Layout returns the paths below a root. The zero Layout is that of the real system.
type Layout struct {
	Root string // absolute, or empty for /
}

// In moves an absolute path of the real system below the root.
func (l Layout) In(path string) string { return filepath.Join("/", l.Root, path) }

// ConfigDir holds the local configuration files.
func (l Layout) ConfigDir() string { return l.In("/etc/rolekey") }

// NodedConfig is noded's local configuration.
func (l Layout) NodedConfig() string { return l.In("/etc/rolekey/noded.toml") }

// MasterdConfig is masterd's local configuration.
func (l Layout) MasterdConfig() string { return l.In("/etc/rolekey/masterd.toml") }

// HooksDir holds the administrator's hooks, in Ganeti's arrangement.
func (l Layout) HooksDir() string { return l.In("/etc/rolekey/hooks") }

// StateDir holds all state. A node that loses it must join again.
func (l Layout) StateDir() string { return l.In("/var/lib/rolekey") }

// NodeDir holds the node's certificates, their keys and the cluster's CA.
func (l Layout) NodeDir() string { return l.In("/var/lib/rolekey/node") }

// CACert is the cluster's CA certificate.
func (l Layout) CACert() string { return l.In("/var/lib/rolekey/node/ca.pem") }

// ServerCert is the server certificate of noded and masterd.
func (l Layout) ServerCert() string { return l.In("/var/lib/rolekey/node/server.pem") }

// ServerKey is the private key of ServerCert.
func (l Layout) ServerKey() string { return l.In("/var/lib/rolekey/node/server.key") }

// IdentityCert is the certificate with which the node calls others.
func (l Layout) IdentityCert() string { return l.In("/var/lib/rolekey/node/node.pem") }

// IdentityKey is the private key of IdentityCert.
func (l Layout) IdentityKey() string { return l.In("/var/lib/rolekey/node/node.key") }

// MapDir holds the verified map, the roster and evidence of forks.
func (l Layout) MapDir() string { return l.In("/var/lib/rolekey/map") }

// CurrentMap is the envelope of the newest verified map.
func (l Layout) CurrentMap() string { return l.In("/var/lib/rolekey/map/current.json") }

// RosterDir holds the roster's buckets, by hash.
func (l Layout) RosterDir() string { return l.In("/var/lib/rolekey/map/roster") }

// EvidenceDir holds pairs of maps that prove a fork.
func (l Layout) EvidenceDir() string { return l.In("/var/lib/rolekey/map/evidence") }

// SSHDir holds the node's cluster SSH key; normal nodes have none.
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

// NextCandidateKey is the next client key during a renewal.
func (l Layout) NextCandidateKey() string { return l.CandidateKey() + ".next" }

// SigningKey signs maps and beacons.
func (l Layout) SigningKey() string { return l.In("/var/lib/rolekey/masterd/signing.key") }

// NextSigningKey is the next signing key during a renewal.
func (l Layout) NextSigningKey() string { return l.SigningKey() + ".next" }

// Keyring holds the data keys of state at rest.
func (l Layout) Keyring() string { return l.In("/var/lib/rolekey/masterd/keyring") }

// UnlockDir holds the key that locks the keyring, once for each person who can unlock it
// and encrypted to that person.
func (l Layout) UnlockDir() string { return l.In("/var/lib/rolekey/masterd/unlock") }

// NextUnlockDir becomes UnlockDir when the keyring is locked with another key.
func (l Layout) NextUnlockDir() string { return l.UnlockDir() + ".next" }

// RaftDB is the raft log and stable store.
func (l Layout) RaftDB() string { return l.In("/var/lib/rolekey/masterd/raft.db") }

// SnapshotDir holds raft snapshots.
func (l Layout) SnapshotDir() string { return l.In("/var/lib/rolekey/masterd/snapshots") }

// RecoveryDir holds a recovered state from its commit until it is in force.
func (l Layout) RecoveryDir() string { return l.In("/var/lib/rolekey/masterd/recovery") }

// RecoveryNote is the map that was last offered to the recovery keys for signing.
func (l Layout) RecoveryNote() string { return l.In("/var/lib/rolekey/masterd/recovery.json") }

// BackupNote describes the last backup that this candidate has made.
func (l Layout) BackupNote() string { return l.In("/var/lib/rolekey/masterd/last-backup.json") }

// CandidateFiles lists all files of a candidate in the order in which they must be
// removed when the node loses that role. A crash may happen after any of them. The keys
// come first, because somebody may know them. The certificate tells the node that it has
// lost the role, so that it removes the remaining files before it makes new keys. The
// keyring comes last, because the files that it seals are useless without it.
func (l Layout) CandidateFiles() []string {
	return []string{
		l.SigningKey(), l.NextSigningKey(), l.CandidateKey(), l.NextCandidateKey(),
		l.RaftDB(), l.SnapshotDir(), l.RecoveryDir() + ".tmp", l.RecoveryDir(), l.RecoveryNote(), l.BackupNote(),
		l.NextUnlockDir(), l.UnlockDir(), l.CandidateCert(), l.Keyring(),
	}
}

// SSConf is a file with one fact about the cluster for other programs, with Ganeti's
// name.
func (l Layout) SSConf(name string) string { return l.In("/var/lib/rolekey/ssconf_" + name) }

// InitMarker exists while `gnt-cluster init` or a join is running, so that a later run
// can clean up after an interrupted one.
func (l Layout) InitMarker() string { return l.In("/var/lib/rolekey/init-in-progress") }

// GrantsDir holds the files that this node's services get, in a folder for each grant.
func (l Layout) GrantsDir() string { return l.In("/var/lib/rolekey/grants") }

// LogDir holds the audit logs, and the daemons' logs if they do not use the journal.
func (l Layout) LogDir() string { return l.In("/var/log/rolekey") }

// NodedAudit is noded's audit log.
func (l Layout) NodedAudit() string { return l.In("/var/log/rolekey/noded-audit.log") }

// MasterdAudit is masterd's audit log.
func (l Layout) MasterdAudit() string { return l.In("/var/log/rolekey/masterd-audit.log") }

// RunDir holds the sockets.
func (l Layout) RunDir() string { return l.In("/run/rolekey") }

// LockKey is the open key of a locked keyring. It is in memory, so a reboot loses it.
func (l Layout) LockKey() string { return l.In("/run/rolekey/lock.key") }

// NodedSock is noded's control socket.
func (l Layout) NodedSock() string { return l.In("/run/rolekey/noded.sock") }

// SSHAgentSock is the socket on which noded provides SSH keys from its memory, with the
// protocol of ssh-agent(1).
func (l Layout) SSHAgentSock() string { return l.In("/run/rolekey/ssh-agent.sock") }

// MasterdSock is masterd's control socket, which serves RAPI.
func (l Layout) MasterdSock() string { return l.In("/run/rolekey/masterd.sock") }

// SSHDropIn configures root's ssh client: key, port and host key.
func (l Layout) SSHDropIn() string { return l.In("/etc/ssh/ssh_config.d/50-rolekey.conf") }

// SSHDDropIn configures sshd to ask noded for keys.
func (l Layout) SSHDDropIn() string { return l.In("/etc/ssh/sshd_config.d/50-rolekey.conf") }

// SSHDAuthInfo configures sshd to tell by which key a session was made.
func (l Layout) SSHDAuthInfo() string {
	return l.In("/etc/ssh/sshd_config.d/50-rolekey-authinfo.conf")
}

// SSHDConfig is the configuration of the machine's sshd.
func (l Layout) SSHDConfig() string { return l.In("/etc/ssh/sshd_config") }

// RootHome is root's home directory.
func (l Layout) RootHome() string { return l.In("/root") }
