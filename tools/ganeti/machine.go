package ganeti

import (
	"context"
	"errors"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
)

// Sentinel errors for failed calls to another machine. Test for them with errors.Is.
var (
	// ErrUnreachable means that ssh could not log in, or lost the connection. The call may have taken effect.
	ErrUnreachable = errors.New("cannot be reached with Ganeti's ssh")
	// ErrNoRolekey means that Rolekey is not installed on the machine, or that its version cannot serve
	// the call.
	ErrNoRolekey = errors.New("has no suitable Rolekey")
)

// Machine is a Ganeti node, either the local machine or a remote one. Every method can safely be
// repeated, and replaces files atomically.
type Machine interface {
	// Inspect collects the Facts about the machine. It changes nothing.
	Inspect(ctx context.Context) (Facts, error)

	// ReadConfig reads the machine's copy of Ganeti's config.data. Only the copy on Ganeti's master is
	// sure to be current.
	ReadConfig(ctx context.Context) (Config, error)

	// RunRolekey runs "rolekey ARGS". An exit code other than 0 is not an error.
	RunRolekey(ctx context.Context, input []byte, args ...string) (Result, error)

	// PredictPins returns the problems on the machine that would keep Rolekey's SSH keys and pinned
	// host keys from working after an adoption. It changes nothing.
	PredictPins(ctx context.Context) ([]Obstacle, error)

	// AskSSHD offers public keys to the machine's sshd. The result maps each key's fingerprint to
	// whether sshd would accept the key for root. Keys for which sshd gave no answer are omitted.
	AskSSHD(ctx context.Context, keys []cluster.SSHKey) (map[string]bool, error)

	// StoreRecord replaces the machine's Record, the file that states who managed root's SSH keys
	// before Rolekey.
	StoreRecord(ctx context.Context, r Record) error

	// ClearRecord deletes the file that StoreRecord writes. It also moves the authorized_keys lines
	// that RetireKeys has saved to an archive, so that a later "rolekey ganeti release" does not
	// restore these lines.
	ClearRecord(ctx context.Context) error

	// PrepareJoin configures noded to use only the machine's own Ed25519 host key, not the host keys
	// that Ganeti shares between nodes.
	PrepareJoin(ctx context.Context) error

	// OfferOwnKey sets whether root's ssh is explicitly configured to offer Ganeti's key. Without this
	// setting, Rolekey's ssh_config drop-in keeps ssh from offering that key.
	//
	// An adoption turns the setting on before enabling Rolekey's SSH keys. The setting is turned off
	// once Ganeti's keys are removed from authorized_keys on all nodes.
	OfferOwnKey(ctx context.Context, offer bool) error

	// Install sets up what a node needs for the given adoption mode: the systemd timer that runs sync
	// and, for a full adoption, the Ganeti hooks.
	Install(ctx context.Context, mode cluster.GanetiMode) error

	// PinHostKeys makes root's ssh accept from each node only that node's own host key, as listed in
	// the candidate map.
	PinHostKeys(ctx context.Context) error

	// Uninstall reverses Install and PinHostKeys, but not OfferOwnKey.
	Uninstall(ctx context.Context) error

	// ProveLogins tests the SSH login from this machine to each of the given nodes. It logs in as
	// Ganeti does, but offers only the given kind of keys. It returns the logins that failed.
	ProveLogins(ctx context.Context, with KeyOwner, to []Node) ([]LoginFailure, error)

	// RetireKeys removes the lines with these key fingerprints from authorized_keys, and saves them in
	// a separate file so that they can be restored.
	RetireKeys(ctx context.Context, fingerprints []string) error

	// RestoreRetired puts the lines that RetireKeys removed back into their files. It also has the
	// effect of OfferOwnKey with offer set to true.
	RestoreRetired(ctx context.Context) error

	// EnsureKeys generates root's key pair and the host keys that Ganeti expects, if they are missing,
	// and returns the public keys.
	EnsureKeys(ctx context.Context, keyType string, bits int) (OwnKeys, error)

	// RestoreKeys writes the entries in r to ganeti_pub_keys, authorized_keys and Ganeti's known_hosts,
	// so that Ganeti's own keys work again. It also makes ssh offer Ganeti's key, as OfferOwnKey does.
	// It removes no line from authorized_keys.
	RestoreKeys(ctx context.Context, r Restoration) error

	// SetModifySSHSetup sets Ganeti's modify_ssh_setup flag, which says whether Ganeti manages root's
	// SSH keys. It makes the change while no Ganeti job is running, and works only on Ganeti's master.
	SetModifySSHSetup(ctx context.Context, value bool) error
}

// Facts is the result of inspecting one machine: its software versions, its SSH keys and the state of
// the adoption there.
type Facts struct {
	Name           cluster.Name `json:"name,omitempty"`   // this machine's node name in Ganeti
	Master         cluster.Name `json:"master,omitempty"` // Ganeti's master, according to this machine's ssconf files
	ClusterName    cluster.Name `json:"cluster_name,omitempty"`
	GanetiVersion  string       `json:"ganeti_version"`
	RolekeyVersion string       `json:"rolekey_version"`
	OpenSSHVersion string       `json:"openssh_version"` // version of the ssh client, such as 9.2
	HostKey        string       `json:"host_key"`        // Ed25519 host key as "TYPE BASE64"; empty if there is none

	// Member is the UUID of the Rolekey cluster that the machine belongs to; empty if there is none.
	Member string `json:"member"`

	// Obstacles lists the fatal findings of "noded check", each with its remedy. An example is a port
	// that conflicts with one of Ganeti's.
	Obstacles []string `json:"obstacles"`

	// OwnKeys holds the fingerprints of the key pairs that Ganeti generated for root on this machine,
	// including old pairs left by key renewals.
	OwnKeys []string `json:"own_keys"`

	// ListedKeys holds the fingerprints of the keys in Ganeti's ganeti_pub_keys file.
	ListedKeys []string `json:"listed_keys"`

	// Listed maps node UUIDs to their public keys, as listed in ganeti_pub_keys.
	Listed map[string]string `json:"listed"`

	// Authorized holds the lines in root's authorized_keys and authorized_keys2 that Rolekey does not
	// manage. These are the files from which RetireKeys removes lines.
	Authorized []KeyLine `json:"authorized"`
	Retired    []KeyLine `json:"retired"`

	// CandidateCerts is the content of Ganeti's ssconf_master_candidates_certs file. Like
	// Config.CandidateCerts, it maps node UUIDs to certificate digests.
	CandidateCerts map[string]string `json:"candidate_certs"`

	// Installed is the adoption mode of the last Machine.Install, or "" if nothing is installed.
	// Defects lists the parts of that installation, including the pinned host keys, that are missing or
	// wrong.
	Installed cluster.GanetiMode `json:"installed"`
	Defects   []string           `json:"defects"`

	// OffersOwnKey reports whether root's ssh is configured to offer Ganeti's key alongside Rolekey's,
	// as set by OfferOwnKey, RestoreKeys or RestoreRetired.
	OffersOwnKey bool `json:"offers_own_key"`

	// KeepsRecord is always true. Release 0.10.0 refuses a machine whose facts lack it. So does this
	// release, which thereby recognizes some old programs whose version is no release number.
	KeepsRecord    bool       `json:"keeps_record"`
	Record         Record     `json:"record,omitzero"`
	RetiredEarlier []string   `json:"retired_earlier"` // fingerprints of the keys that earlier adoptions removed
	Identities     []Identity `json:"identities"`
	KeyFiles       *KeyFiles  `json:"key_files"`   // nil if noded did not report sshd's key files
	KnownHosts     []string   `json:"known_hosts"` // lines of Ganeti's known_hosts; set only on Ganeti's master

	// Unproved lists root's private key files for which the node failed to sign a proof of possession.
	// A key is not listed if it has a passphrase, or if it is on a security token or in an agent.
	Unproved []string `json:"unproved,omitempty"`
}

// IsReported reports whether f is the answer of a machine, rather than the zero value.
func (f Facts) IsReported() bool { return f.Name != "" }

// KeyFiles is noded's report on the files in which sshd looks for root's authorized keys.
type KeyFiles struct {
	Paths    []string  `json:"paths"`    // all key files, in the order in which sshd reads them
	Written  []string  `json:"written"`  // files to which Rolekey writes its keys
	Lines    []KeyLine `json:"lines"`    // lines in the key files that Rolekey does not manage
	Problems []string  `json:"problems"` // reasons why Lines may be incomplete

	// HasOtherSource says that sshd may accept keys that are in no file, as with AuthorizedKeysCommand.
	HasOtherSource bool `json:"has_other_source"`

	// Emergency holds the fingerprints of root's emergency SSH keys.
	Emergency []string `json:"emergency,omitzero"`

	// Obstacle is one reason why a key does not count as an emergency key, or nil.
	Obstacle *readiness.Obstacle `json:"obstacle,omitempty"`
}

// ListKeyLines returns the lines in root's authorized key files that Rolekey does not manage. It uses
// noded's report on all of sshd's key files if there is one, and f.Authorized otherwise.
func (f Facts) ListKeyLines() []KeyLine {
	if f.KeyFiles == nil {
		return f.Authorized
	}
	return f.KeyFiles.Lines
}

// NameSiteFile returns the path of an authorized keys file in which the operator can add a key for
// root. A file that already has keys from outside Rolekey is preferred.
func (f Facts) NameSiteFile() string {
	for _, line := range f.ListKeyLines() {
		if !line.IsAuthority && line.File != "" {
			return line.File
		}
	}
	if f.KeyFiles == nil || len(f.KeyFiles.Paths) == 0 {
		return "/root/.ssh/authorized_keys"
	}
	return f.KeyFiles.Paths[0]
}

// Obstacle is a problem on a machine that would get in the way of an adoption.
type Obstacle struct {
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Uncertain means that the adoption may succeed despite the problem.
	Uncertain bool `json:"uncertain"`
}

// KeyLine is a line of authorized_keys. The comment is untrusted text.
type KeyLine struct {
	Fingerprint string `json:"fingerprint"`
	Type        string `json:"type"`
	Comment     string `json:"comment"`
	HasOptions  bool   `json:"has_options"`
	IsAuthority bool   `json:"is_authority,omitempty"` // cert-authority line: the key is an SSH CA
	File        string `json:"file,omitempty"`
}

// Result is what a command printed, and its exit code.
type Result struct {
	Stdout string `json:"stdout"`
	Stderr string `json:"stderr"`
	Code   int    `json:"code"`
}

// KeyOwner selects the keys with which a login is tried.
type KeyOwner string

// The kinds of keys with which Machine.ProveLogins can log in.
const (
	// RolekeyKeys selects the master candidate's Rolekey key. Hosts are verified against the pinned
	// host keys.
	RolekeyKeys KeyOwner = "rolekey"
	// GanetiKeys selects the key pair that Ganeti generated for root. Hosts are verified against
	// Ganeti's known_hosts.
	GanetiKeys KeyOwner = "ganeti"
	// SiteKeys selects all keys that root's ssh offers apart from Rolekey's. Hosts are verified against
	// Ganeti's known_hosts.
	SiteKeys KeyOwner = "site"
	// AnyKeys selects Rolekey's key in addition to SiteKeys. A dry run of "rolekey ganeti release" uses
	// this value to test Ganeti's known_hosts. A dry run does not put the other keys back into
	// authorized_keys, so the login may need Rolekey's key.
	AnyKeys KeyOwner = "any"
)

// NameOwner returns the phrase that precedes "keys" in messages, such as "Ganeti's".
func (o KeyOwner) NameOwner() string {
	return map[KeyOwner]string{RolekeyKeys: "Rolekey's", GanetiKeys: "Ganeti's", SiteKeys: "the site's", AnyKeys: "any"}[o]
}

// LoginFailure is a login that did not work.
type LoginFailure struct {
	To          cluster.Name `json:"to"`
	Reason      string       `json:"reason"`
	UnknownHost bool         `json:"unknown_host,omitempty"` // ssh has refused the host key
}

// OwnKeys has the public keys of one machine that Ganeti uses, each as a line of a .pub file.
type OwnKeys struct {
	Root string   `json:"root"`
	Host []string `json:"host"`
}

// Restoration holds the entries that a machine's key files need for Ganeti's own SSH keys to work
// again.
type Restoration struct {
	Listed     map[string]string `json:"listed"`      // content for ganeti_pub_keys: root's public key by node UUID
	Authorize  []string          `json:"authorize"`   // lines that authorized_keys must have
	KnownHosts []string          `json:"known_hosts"` // lines that Ganeti's known_hosts must have

	// MasterHosts holds the lines of Ganeti's known_hosts on Ganeti's master. They are written first,
	// so that all nodes end up with the same file.
	MasterHosts []string `json:"master_hosts"`
}
