package fault

// This file describes inconclusive checks for remaining access.
//
// When a node checks whether revoked credentials still give access, each check has three possible results:
// yes, no and unknown. The result is unknown after an error or a timeout, or if the node could only guess.
// The node reports each unknown result as an [Unchecked]. The master then cannot confirm that all revoked
// access is gone.

// UncheckedKind identifies which check was inconclusive. The master treats a check as inconclusive even if it
// does not recognize the kind.
type UncheckedKind string

// The kinds of checks.
const (
	// UncheckedDirectory means that some accounts come from a directory service, such as LDAP, and cannot be
	// listed.
	UncheckedDirectory UncheckedKind = "directory"
	// UncheckedHome means that an account's key file may exist, but could not be read.
	UncheckedHome UncheckedKind = "home"
	// UncheckedSSHD means that probing an sshd listener was inconclusive: it failed to answer twice, refused a
	// valid key, or could not be probed at all.
	UncheckedSSHD UncheckedKind = "sshd"
	// UncheckedProcesses means that the processes left behind by SSH sessions could not all be listed.
	UncheckedProcesses UncheckedKind = "processes"
	// UncheckedConnection means that an SSH connection is open to an account that can become root, and there is
	// no record of how the client authenticated. If Unchecked.Subject is empty, the connections to such
	// accounts could not be listed at all.
	UncheckedConnection UncheckedKind = "connection"
	// UncheckedLogins means that the master could not examine all past logins for uses of revoked keys.
	UncheckedLogins UncheckedKind = "logins"
)

// SiteProperty is a permanent feature of a site's setup that makes a check inconclusive. It is not a fault,
// and repeating the check does not help.
type SiteProperty string

// The permanent features of a setup that can make a check inconclusive.
const (
	// SiteDirectoryService means that the machine gets accounts from a service such as LDAP.
	SiteDirectoryService SiteProperty = "directory-service"
	// SiteRefusesProbe means that sshd refuses noded's probe even with a valid key, for example because of
	// AllowUsers.
	SiteRefusesProbe SiteProperty = "refuses-probe"
	// SiteCertAuthority means that the key files of an account were read in full, but contain a
	// cert-authority line. Such a line admits certificates from a CA, so the files do not show which
	// keys can log in. This value is used for accounts that cannot become root.
	SiteCertAuthority SiteProperty = "cert-authority"
	// SiteNoSystemd means that the machine does not run systemd.
	SiteNoSystemd SiteProperty = "no-systemd"
)

var kindOfProperty = map[SiteProperty]UncheckedKind{
	SiteDirectoryService: UncheckedDirectory,
	SiteRefusesProbe:     UncheckedSSHD,
	SiteCertAuthority:    UncheckedHome,
	SiteNoSystemd:        UncheckedProcesses,
}

// Unchecked describes one check for remaining access that was inconclusive.
type Unchecked struct {
	Kind UncheckedKind `json:"kind"`
	// Subject is the directory service, account or sshd listener that could not be checked. It may be
	// empty.
	Subject string `json:"subject,omitempty"`
	// Reason is a human-readable explanation. Like Subject, it is supplied by the node and may contain
	// unprintable characters.
	Reason string `json:"reason,omitempty"`
	// Lasting is set if a permanent feature of the site's setup is the only reason why the check was
	// inconclusive.
	Lasting SiteProperty `json:"lasting,omitempty"`
}

// IsLasting reports whether the check was inconclusive because of a permanent feature of the site's
// setup. It returns false if c.Lasting is unknown to this release, or belongs to another kind of check.
func (c Unchecked) IsLasting() bool {
	kind, isKnown := kindOfProperty[c.Lasting]
	return isKnown && kind == c.Kind
}
