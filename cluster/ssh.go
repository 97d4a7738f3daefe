package cluster

import "fmt"

// SSHKeyMode specifies whether master candidates use individual SSH keys or one shared key to log in to
// other nodes as root.
type SSHKeyMode string

// Values of SSHKeyMode. With KeyPerCandidate, every master candidate has its own key pair, and the
// private key never leaves that node. With KeyShared, the master gives the same key to every candidate,
// and replaces it when a node stops being a candidate.
const (
	KeyPerCandidate SSHKeyMode = "per-candidate"
	KeyShared       SSHKeyMode = "shared"
)

// SSHKeyStorage specifies where a node keeps its private SSH key.
type SSHKeyStorage string

// Values of SSHKeyStorage. With StorageFile, the private key is in a file that only root can read. With
// StorageAgent, the node daemon keeps the key only in memory, and serves it over the ssh-agent(1)
// protocol. The node then needs a new key after each restart of the daemon.
const (
	StorageFile  SSHKeyStorage = "file"
	StorageAgent SSHKeyStorage = "agent"
)

// SSHAuthorize says how sshd learns which keys to accept.
type SSHAuthorize string

// Values of SSHAuthorize. With AuthorizeFile, sshd reads the keys from a block that Rolekey maintains
// in authorized_keys. With AuthorizeCommand, sshd queries noded at each login (see
// AuthorizedKeysCommand in sshd_config(5)).
const (
	AuthorizeFile    SSHAuthorize = "file"
	AuthorizeCommand SSHAuthorize = "command"
)

// SSHKeySpec specifies the algorithm and size of an SSH key. Type is "ed25519", "ecdsa" or "rsa", as in
// ssh-keygen(1). Bits is zero if the type has only one size.
type SSHKeySpec struct {
	Type string `json:"type"`
	Bits int    `json:"bits,omitempty"`
}

// The range of RSA key sizes that an SSHKeySpec may specify. Larger keys would only slow down each
// login.
const (
	MinRSABits = 3072
	MaxRSABits = 8192
)

// DefaultSSHKey is the kind of key that a cluster uses by default.
var DefaultSSHKey = SSHKeySpec{Type: "ed25519"}

// ParseSSHKeySpec validates a key type and size and returns them as an SSHKeySpec. If bits is 0, the
// default size for the type is used.
func ParseSSHKeySpec(kind string, bits int) (SSHKeySpec, error) {
	switch {
	case kind == "ed25519" && (bits == 0 || bits == 256):
		return SSHKeySpec{Type: kind}, nil
	case kind == "ed25519":
		return SSHKeySpec{}, fmt.Errorf("ssh key of %d bits: ed25519 keys have 256", bits)
	case kind == "ecdsa" && bits == 0:
		return SSHKeySpec{kind, 256}, nil
	case kind == "ecdsa" && bits != 256 && bits != 384 && bits != 521:
		return SSHKeySpec{}, fmt.Errorf("ssh key of %d bits: ecdsa keys have 256, 384 or 521", bits)
	case kind == "rsa" && bits == 0:
		return SSHKeySpec{kind, MinRSABits}, nil
	case kind == "rsa" && (bits < MinRSABits || bits > MaxRSABits):
		return SSHKeySpec{}, fmt.Errorf("ssh key of %d bits: rsa keys must have %d to %d", bits, MinRSABits, MaxRSABits)
	case kind == "ecdsa" || kind == "rsa":
		return SSHKeySpec{kind, bits}, nil
	}
	return SSHKeySpec{}, fmt.Errorf("ssh key type %q: want ed25519, ecdsa or rsa", clip(kind))
}

// String returns a human-readable form of s, such as "rsa 4096".
func (s SSHKeySpec) String() string {
	if s.Bits == 0 {
		return s.Type
	}
	return fmt.Sprintf("%s %d", s.Type, s.Bits)
}

// ParseSSHKeyMode parses "per-candidate" or "shared".
func ParseSSHKeyMode(s string) (SSHKeyMode, error) {
	if m := SSHKeyMode(s); m == KeyPerCandidate || m == KeyShared {
		return m, nil
	}
	return "", fmt.Errorf("parse ssh key mode %q: want per-candidate or shared", clip(s))
}

// ParseSSHKeyStorage parses "file" or "agent".
func ParseSSHKeyStorage(s string) (SSHKeyStorage, error) {
	if m := SSHKeyStorage(s); m == StorageFile || m == StorageAgent {
		return m, nil
	}
	return "", fmt.Errorf("parse ssh key storage %q: want file or agent", clip(s))
}

// ParseSSHAuthorize parses "file" or "command".
func ParseSSHAuthorize(s string) (SSHAuthorize, error) {
	if m := SSHAuthorize(s); m == AuthorizeFile || m == AuthorizeCommand {
		return m, nil
	}
	return "", fmt.Errorf("parse ssh authorize %q: want file or command", clip(s))
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *SSHKeyMode) UnmarshalText(b []byte) (err error) {
	*m, err = ParseSSHKeyMode(string(b))
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *SSHKeyStorage) UnmarshalText(b []byte) (err error) {
	*m, err = ParseSSHKeyStorage(string(b))
	return err
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *SSHAuthorize) UnmarshalText(b []byte) (err error) {
	*m, err = ParseSSHAuthorize(string(b))
	return err
}

// SSHSettings say how all nodes handle root's SSH keys.
type SSHSettings struct {
	KeyMode   SSHKeyMode    `json:"key_mode"`
	KeyType   string        `json:"key_type"`
	KeyBits   int           `json:"key_bits"` // 0 if KeyType has only one size
	Storage   SSHKeyStorage `json:"key_storage"`
	Authorize SSHAuthorize  `json:"authorize"`
}

// DefaultSSHSettings are the settings of a new cluster.
var DefaultSSHSettings = SSHSettings{KeyMode: KeyPerCandidate, KeyType: DefaultSSHKey.Type, Storage: StorageFile, Authorize: AuthorizeFile}

// KeySpec returns the configured key type and size.
func (s SSHSettings) KeySpec() SSHKeySpec { return SSHKeySpec{s.KeyType, s.KeyBits} }

// Check returns an error if any of the settings is invalid.
func (s SSHSettings) Check() error {
	if spec, err := ParseSSHKeySpec(s.KeyType, s.KeyBits); err != nil {
		return err
	} else if spec != s.KeySpec() {
		return fmt.Errorf("ssh key bits %d: want %d", s.KeyBits, spec.Bits)
	}

	if _, err := ParseSSHKeyMode(string(s.KeyMode)); err != nil {
		return err
	}
	if _, err := ParseSSHKeyStorage(string(s.Storage)); err != nil {
		return err
	}
	_, err := ParseSSHAuthorize(string(s.Authorize))
	return err
}
