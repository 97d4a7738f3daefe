package ganeti

import (
	"context"
	"errors"

	"rolekey/cluster"
)

// The errors of calls to another machine wrap these.
var (
	// ErrUnreachable means that ssh could not log in, or lost the connection. The call may have taken effect.
	ErrUnreachable = errors.New("cannot be reached with Ganeti's ssh")
	// ErrNoRolekey means that the machine has no Rolekey, or one that cannot serve the call.
	ErrNoRolekey = errors.New("has no suitable Rolekey")
)

// Machine is one node of Ganeti, this one or another. Every call can be repeated, and replaces
// files atomically.
type Machine interface {
	// Inspect reads the facts. It changes nothing.
	Inspect(ctx context.Context) (Facts, error)
	// ReadConfig reads the machine's config.data. Only that of Ganeti's master is current.
	ReadConfig(ctx context.Context) (Config, error)
	// RunRolekey runs "rolekey ARGS". An exit code other than 0 is not an error.
	RunRolekey(ctx context.Context, input []byte, args ...string) (Result, error)
	// PredictPins returns what would keep Rolekey's keys and pins from working. It changes nothing.
	PredictPins(ctx context.Context) ([]Obstacle, error)
	// AskSSHD offers public keys to the machine's sshd. The result says by fingerprint whether it would
	// accept them for root, and lacks the keys about which it gave no answer.
	AskSSHD(ctx context.Context, keys []cluster.SSHKey) (map[string]bool, error)
	// StoreRecord replaces the machine's copy of the record.
	StoreRecord(ctx context.Context, r Record) error
	// ClearRecord deletes it, and archives the retired lines, so that no later release puts them back.
	ClearRecord(ctx context.Context) error
	// PrepareJoin restricts noded to the machine's own Ed25519 host key.
	PrepareJoin(ctx context.Context) error
	// OfferOwnKey makes root's ssh offer Ganeti's key to the nodes even beside Rolekey's drop-in, which
	// otherwise hides it, or ends that. An adoption needs it from before Rolekey's SSH is on until
	// Ganeti's keys are retired on all nodes.
	OfferOwnKey(ctx context.Context, offer bool) error
	// Install sets up what the mode needs on each node: the timer, and for a full adoption the hooks.
	Install(ctx context.Context, mode cluster.GanetiMode) error
	// PinHostKeys makes root's ssh accept only each node's own host key, as the candidate map has it.
	PinHostKeys(ctx context.Context) error
	// Uninstall reverses Install and PinHostKeys, but not OfferOwnKey.
	Uninstall(ctx context.Context) error
	// ProveLogins logs in from this machine to each node as Ganeti does, but with one kind of key only.
	ProveLogins(ctx context.Context, with KeyOwner, to []Node) ([]LoginFailure, error)
	// RetireKeys moves the lines with these fingerprints from authorized_keys to the file of retired lines.
	RetireKeys(ctx context.Context, fingerprints []string) error
	// RestoreRetired puts the retired lines back into their files, and offers the keys as OfferOwnKey does.
	RestoreRetired(ctx context.Context) error
	// EnsureKeys makes the key pair of root that Ganeti expects and its host keys, if they are missing.
	EnsureKeys(ctx context.Context, keyType string, bits int) (OwnKeys, error)
	// RestoreKeys writes the files with which Ganeti's own keys work, and offers Ganeti's key as
	// OfferOwnKey does. It removes no line of authorized_keys.
	RestoreKeys(ctx context.Context, r Restoration) error
	// SetModifySSHSetup sets Ganeti's flag while no job of Ganeti runs. Only Ganeti's master can.
	SetModifySSHSetup(ctx context.Context, value bool) error
}

// Facts describes one machine.
type Facts struct {
	Name           cluster.Name `json:"name,omitempty"`   // as Ganeti names this machine
	Master         cluster.Name `json:"master,omitempty"` // of Ganeti, by this machine's ssconf
	ClusterName    cluster.Name `json:"cluster_name,omitempty"`
	GanetiVersion  string       `json:"ganeti_version"`
	RolekeyVersion string       `json:"rolekey_version"`
	OpenSSHVersion string       `json:"openssh_version"` // of the client, such as 9.2
	HostKey        string       `json:"host_key"`        // Ed25519, as "TYPE BASE64"; empty if there is none
	// Member is the UUID of the Rolekey cluster that the machine belongs to; empty if there is none.
	Member string `json:"member"`
	// Obstacles are the fatal findings of "noded check", such as a port of Ganeti's, each with its remedy.
	Obstacles []string `json:"obstacles"`
	// OwnKeys has the fingerprints of root's key pairs that Ganeti made, with those of earlier renewals.
	OwnKeys []string `json:"own_keys"`
	// ListedKeys has the fingerprints in ganeti_pub_keys.
	ListedKeys []string `json:"listed_keys"`
	// Listed has the lines of that file by the UUID of their node.
	Listed map[string]string `json:"listed"`
	// Authorized has the lines that Rolekey does not manage in the files from which it retires keys.
	Authorized []KeyLine `json:"authorized"`
	Retired    []KeyLine `json:"retired"`
	// CandidateCerts is ssconf_master_candidates_certs, in the form of Config.CandidateCerts.
	CandidateCerts map[string]string `json:"candidate_certs"`
	// Installed is the mode of the last Install, and Defects names what is missing of it or of the pins.
	Installed cluster.GanetiMode `json:"installed"`
	Defects   []string           `json:"defects"`
	// OffersOwnKey is what OfferOwnKey or RestoreKeys set last.
	OffersOwnKey bool `json:"offers_own_key"`

	// KeepsRecord is false for release 0.3.0, which has none of the following.
	KeepsRecord    bool       `json:"keeps_record"`
	Record         Record     `json:"record,omitzero"`
	RetiredEarlier []string   `json:"retired_earlier"` // fingerprints of the archived lines
	Identities     []Identity `json:"identities"`
	KeyFiles       *KeyFiles  `json:"key_files"`   // nil: noded does not tell
	KnownHosts     []string   `json:"known_hosts"` // the lines of Ganeti's known_hosts, on its master

	// Unproved has the files of machine keys with which the node cannot sign, although they have no
	// passphrase. Releases before 0.7.0 do not send it.
	Unproved []string `json:"unproved,omitempty"`
}

// KeyFiles is what noded knows of the files in which sshd looks for root's keys.
type KeyFiles struct {
	Paths    []string  `json:"paths"`    // in sshd's order
	Written  []string  `json:"written"`  // those that get Rolekey's lines
	Lines    []KeyLine `json:"lines"`    // that Rolekey does not manage
	Problems []string  `json:"problems"` // why lines may be missing
	// HasOtherSource says that sshd may accept keys that are in no file, as with AuthorizedKeysCommand.
	HasOtherSource bool `json:"has_other_source"`
	// Emergency is as in rpc.LocalRootKeysReply.
	Emergency []string `json:"emergency,omitzero"`
}

// ListKeyLines returns the lines that sshd reads for root, and that Rolekey does not manage.
func (f Facts) ListKeyLines() []KeyLine {
	if f.KeyFiles == nil {
		return f.Authorized
	}
	return f.KeyFiles.Lines
}

// NameSiteFile returns a file in which the site can authorize a key.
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

// Obstacle is a fault of a machine that an adoption would meet.
type Obstacle struct {
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Uncertain says that the adoption may work nevertheless.
	Uncertain bool `json:"uncertain"`
}

// KeyLine is a line of authorized_keys. The comment is untrusted text.
type KeyLine struct {
	Fingerprint string `json:"fingerprint"`
	Type        string `json:"type"`
	Comment     string `json:"comment"`
	HasOptions  bool   `json:"has_options"`
	IsAuthority bool   `json:"is_authority,omitempty"` // the key signs certificates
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

// The owners of keys.
const (
	// RolekeyKeys is the candidate's key of Rolekey, with pinned host keys.
	RolekeyKeys KeyOwner = "rolekey"
	// GanetiKeys is root's key pair that Ganeti made, with Ganeti's known_hosts.
	GanetiKeys KeyOwner = "ganeti"
	// SiteKeys is all machine keys, with Ganeti's known_hosts.
	SiteKeys KeyOwner = "site"
	// AnyKeys adds the key of Rolekey to those. It tests known_hosts while the other keys are retired.
	AnyKeys KeyOwner = "any"
)

// NameOwner returns the word before "keys" in a message.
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

// Restoration is what a machine needs so that Ganeti's own keys work.
type Restoration struct {
	Listed     map[string]string `json:"listed"`      // ganeti_pub_keys: root's key by the UUID of each node
	Authorize  []string          `json:"authorize"`   // lines that authorized_keys must have
	KnownHosts []string          `json:"known_hosts"` // lines that Ganeti's known_hosts must have
	// MasterHosts has the lines of that file on the master. They come first, so that all nodes get the same file.
	MasterHosts []string `json:"master_hosts"`
}
