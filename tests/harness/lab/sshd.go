package lab

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/checkout"
)

// sshTools are the OpenSSH programs of a cluster.
type sshTools struct {
	// SSHD is the path of sshd, or empty with Config.NoSSH. It must be absolute, because sshd
	// re-executes itself.
	SSHD    string            `json:"sshd"`
	SSHDEnv []string          `json:"env"` // additional environment variables that sshd needs
	Client  map[string]string `json:"client"`
}

// formatSSHD returns a shell command that exports SSHDEnv and execs sshd. The caller appends the
// arguments.
func (t *sshTools) formatSSHD() string {
	var b strings.Builder
	for _, variable := range t.SSHDEnv {
		b.WriteString("export " + safetext.QuoteWordAlways(variable) + "; ")
	}
	return b.String() + "exec " + safetext.QuoteWordAlways(t.SSHD)
}

// findSSHD returns $ROLEKEY_SSHD, the system's sshd, or the one in the repository's cache.
func findSSHD(bin string) (string, error) {
	for _, p := range []string{os.Getenv("ROLEKEY_SSHD"), systemSSHD} {
		if st, err := os.Stat(p); filepath.IsAbs(p) && err == nil && st.Mode()&0o111 != 0 {
			return p, nil
		}
	}

	trees := []string{filepath.Dir(bin)}
	if root, err := checkout.FindRoot(); err == nil { // may fail, since devcluster can run outside the source tree
		trees = append(trees, root)
	}
	for _, root := range trees {
		if p, err := checkout.UseDownloadedSSHD(root); err == nil {
			return p, nil
		}
	}

	return "", errors.New("find sshd: there is none in $ROLEKEY_SSHD (an absolute path), /usr/sbin or .cache/openssh: " +
		"install openssh-server, or run make demo in the repository")
}

// findSSH finds sshd and the client programs.
func findSSH(cfg Config) (t *sshTools, err error) {
	t = &sshTools{Client: map[string]string{}}
	if cfg.NoSSH {
		return t, nil
	}

	if t.SSHD, err = findSSHD(cfg.Bin); err != nil {
		return nil, err
	}
	if path := libraryPath(t.SSHD); path != "" {
		t.SSHDEnv = []string{"LD_LIBRARY_PATH=" + path}
	}

	for _, name := range []string{"ssh", "scp", "sftp"} {
		p, err := exec.LookPath(name)
		if err != nil {
			return nil, fmt.Errorf("find %s: %w: install openssh-client", name, err)
		}
		if p, err = filepath.Abs(p); err != nil {
			return nil, fmt.Errorf("find %s: %w", name, err)
		}
		t.Client[name] = p
	}
	return t, nil
}

// libraryPath returns the LD_LIBRARY_PATH for an sshd that was unpacked instead of installed, because
// the system may lack its libraries. It returns "" for the system's sshd.
func libraryPath(sshd string) string {
	prefix := filepath.Dir(filepath.Dir(filepath.Dir(sshd)))
	if prefix == "/" {
		return ""
	}
	var dirs []string
	for _, pattern := range []string{"usr/lib/*-linux-gnu*", "lib/*-linux-gnu*", "usr/lib64"} {
		found, _ := filepath.Glob(filepath.Join(prefix, pattern)) // Glob fails only for a malformed pattern
		dirs = append(dirs, found...)
	}
	return strings.Join(dirs, ":")
}

// newHostKey writes an Ed25519 host key and its public key.
func newHostKey(path, comment string) error {
	pub, priv, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("generate host key: %w", err)
	}
	return writeHostKey(path, comment, priv, pub)
}

func writeHostKey(path, comment string, priv crypto.PrivateKey, pub crypto.PublicKey) error {
	block, err := ssh.MarshalPrivateKey(priv, comment)
	if err != nil {
		return fmt.Errorf("encode host key: %w", err)
	}
	sshPub, err := ssh.NewPublicKey(pub)
	if err != nil {
		return fmt.Errorf("encode host key: %w", err)
	}

	if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
		return fmt.Errorf("write host key: %w", err)
	}
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(sshPub))) + " " + comment + "\n"
	if err := os.WriteFile(path+".pub", []byte(line), 0o644); err != nil {
		return fmt.Errorf("write host key: %w", err)
	}
	return nil
}

// sshdConfig returns the sshd_config of a node with IsolationLoopback. It differs from that of a real
// node only in the user, the paths, the port and the key exchange, and in turning StrictModes off if
// strict is false.
func sshdConfig(n Node, path string, strict bool) string {
	q := func(s string) string { return `"` + s + `"` }
	lines := []string{
		"Include " + q(filepath.Join(n.Root, "etc/ssh/sshd_config.d")+"/*.conf"),
		"AddressFamily inet",
		fmt.Sprintf("ListenAddress %s:%d", n.Address, n.SSHPort),
		"HostKey " + q(n.HostKey()),
		"PidFile " + q(filepath.Join(n.Root, "run/sshd.pid")),
		"AuthorizedKeysFile " + q(n.AuthorizedKeys()),
		"StrictModes " + map[bool]string{true: "yes", false: "no"}[strict],
		"PermitRootLogin prohibit-password",
		"PasswordAuthentication no",
		"KbdInteractiveAuthentication no",
		"UsePAM no",
		"UseDNS no",
		"PrintMotd no",
		"PrintLastLog no",
		"LogLevel VERBOSE",
		"MaxStartups 200:30:400",
		"Subsystem sftp internal-sftp",
		"SetEnv " + q("ROLEKEY_ROOT="+n.Root) + " " + q("HOME="+filepath.Join(n.Root, "root")) + " " + q("PATH="+path),
	}
	return strings.Join(lines, "\n") + "\n" + chooseKeyExchange()
}

// chooseKeyExchange returns an sshd_config line that selects a cheap key exchange in tests, and ""
// otherwise. With OpenSSH 9's default, a login takes several times as much CPU time, and many
// concurrent logins take seconds. The benchmarks keep the default. So do the tests on whole Debian
// systems, unless they involve Ganeti.
func chooseKeyExchange() string {
	if testing.Testing() {
		return "KexAlgorithms ecdh-sha2-nistp256\n"
	}
	return ""
}

// sshConfig returns the ssh client configuration that root on node n uses instead of
// /etc/ssh/ssh_config and ~/.ssh/config. Its Host entries map node names to addresses, in place of DNS.
// The port, the identity and all other settings come from the drop-in file that Rolekey writes.
func sshConfig(n Node, nodes []Node) string {
	var b strings.Builder
	fmt.Fprintf(&b, "Include \"%s/etc/ssh/ssh_config.d/*.conf\"\n", n.Root)
	for _, m := range nodes {
		fmt.Fprintf(&b, "Host %s %s\n    HostName %s\n", m.Name, m.Short(), m.Address)
	}
	fmt.Fprintf(&b, "Host *\n")
	fmt.Fprintf(&b, "    UserKnownHostsFile \"%s\"\n", n.KnownHosts())
	fmt.Fprintf(&b, "    GlobalKnownHostsFile \"%s/etc/ssh/ssh_known_hosts\"\n", n.Root)
	fmt.Fprintf(&b, "    IdentityFile \"%s/root/.ssh/id_ed25519\"\n", n.Root)
	fmt.Fprintf(&b, "    IdentityAgent none\n")
	return b.String()
}
