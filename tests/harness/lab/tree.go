package lab

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/BurntSushi/toml"

	"rolekey/internal/safetext"
)

// nodedConfig is the content of a test node's noded.toml.
type nodedConfig struct {
	Addresses []string    `toml:"addresses"`
	LogLevel  string      `toml:"log_level"`
	Ports     portsConfig `toml:"ports"`
	SSH       sshSection  `toml:"ssh"`
}

// masterdConfig is the content of a test node's masterd.toml. It has no ports, because masterd learns
// them from noded.
type masterdConfig struct {
	Addresses []string `toml:"addresses"`
	LogLevel  string   `toml:"log_level"`
}

type portsConfig struct {
	Noded   uint16 `toml:"noded"`
	Masterd uint16 `toml:"masterd"`
	Gossip  uint16 `toml:"gossip"`
	RAPI    uint16 `toml:"rapi"`
	SSH     uint16 `toml:"ssh"`
}

type sshSection struct {
	AuthorizedKeys string   `toml:"authorized_keys"`
	KnownHosts     string   `toml:"known_hosts"`
	User           string   `toml:"user"`
	HostKeys       []string `toml:"host_keys"`
	SSHD           string   `toml:"sshd"`
}

// treeDirs lists the directories to create under a node's root directory. They must not be writable by
// others, because sshd's StrictModes checks all directories above authorized_keys.
var treeDirs = []struct {
	path string
	mode os.FileMode
}{
	{"", 0o755},
	{"bin", 0o755},
	{"etc/rolekey", 0o755},
	{"etc/ssh/ssh_config.d", 0o755},
	{"etc/ssh/sshd_config.d", 0o755},
	{"root", 0o700},
	{"root/.ssh", 0o700},
	{"run/rolekey", 0o755},
	{"var/lib", 0o755},
	{"var/log/rolekey", 0o755},
}

// makeTree creates the directories, host key, configuration files and SSH wrapper scripts of node n for
// IsolationLoopback.
func makeTree(n Node, st *State, tools *sshTools) error {
	for _, d := range treeDirs {
		path := filepath.Join(n.Root, d.path)
		if err := os.MkdirAll(path, 0o755); err != nil {
			return fmt.Errorf("create directory of %s: %w", n.Name, err)
		}
		// Set the mode independently of the umask.
		if err := os.Chmod(path, d.mode); err != nil {
			return fmt.Errorf("create directory of %s: %w", n.Name, err)
		}
	}

	if err := newHostKey(n.HostKey(), "root@"+n.Name); err != nil {
		return err
	}
	if err := writeConfigs(n, st); err != nil {
		return err
	}

	if tools.SSHD == "" {
		return nil
	}
	return writeWrappers(n, tools)
}

func writeConfigs(n Node, st *State) error {
	noded, err := encodeTOML(nodedConfig{
		Addresses: []string{n.Address}, LogLevel: "debug", Ports: portsConfig(st.Ports),
		SSH: sshSection{
			AuthorizedKeys: n.AuthorizedKeys(), KnownHosts: n.KnownHosts(), User: n.User,
			HostKeys: []string{n.HostKey() + ".pub"}, SSHD: filepath.Join(n.Root, "bin/sshd"),
		},
	})
	if err != nil {
		return err
	}
	masterd, err := encodeTOML(masterdConfig{Addresses: []string{n.Address}, LogLevel: "debug"})
	if err != nil {
		return err
	}

	for path, content := range map[string]string{
		"etc/rolekey/noded.toml":   noded,
		"etc/rolekey/masterd.toml": masterd,
		"etc/ssh/sshd_config":      sshdConfig(n, nodePath(n, st.Bin, defaultPath), st.Lax == ""),
		"etc/ssh/ssh_config":       sshConfig(n, st.Nodes),
	} {
		if err := os.WriteFile(filepath.Join(n.Root, path), []byte(content), 0o644); err != nil {
			return fmt.Errorf("write configuration of %s: %w", n.Name, err)
		}
	}
	return nil
}

func encodeTOML(v any) (string, error) {
	var b bytes.Buffer
	if err := toml.NewEncoder(&b).Encode(v); err != nil {
		return "", fmt.Errorf("encode configuration: %w", err)
	}
	return b.String(), nil
}

// defaultPath lists the standard system directories for PATH. In SSH sessions they follow the
// directories with the node's wrapper scripts and Rolekey's programs.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// nodePath returns the PATH for commands on node n: the node's SSH wrapper scripts, then Rolekey's
// programs in the directory bin, then the directories in the argument rest.
func nodePath(n Node, bin, rest string) string {
	return filepath.Join(n.Root, "bin") + ":" + bin + ":" + rest
}

// writeWrappers writes wrapper scripts that make the OpenSSH programs behave as if n were a separate
// machine: ssh uses the node's address and files, and "sshd -T" shows the node's configuration.
func writeWrappers(n Node, t *sshTools) error {
	config := safetext.QuoteWordAlways(filepath.Join(n.Root, "etc/ssh/ssh_config"))
	own := safetext.QuoteWordAlways(filepath.Join(n.Root, "bin/ssh"))

	for name, line := range map[string]string{
		"ssh":  fmt.Sprintf("exec %s -b %s -F %s \"$@\"", safetext.QuoteWordAlways(t.Client["ssh"]), n.Address, config),
		"scp":  fmt.Sprintf("exec %s -S %s \"$@\"", safetext.QuoteWordAlways(t.Client["scp"]), own),
		"sftp": fmt.Sprintf("exec %s -S %s \"$@\"", safetext.QuoteWordAlways(t.Client["sftp"]), own),
		"sshd": fmt.Sprintf("%s -f %s \"$@\"", t.formatSSHD(), safetext.QuoteWordAlways(filepath.Join(n.Root, "etc/ssh/sshd_config"))),
	} {
		path := filepath.Join(n.Root, "bin", name)
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+line+"\n"), 0o755); err != nil {
			return fmt.Errorf("write wrapper of %s: %w", n.Name, err)
		}
	}
	return nil
}

// checkDir rejects a path with characters that cannot be quoted in sshd_config and ssh_config. These
// formats have no escape for a quotation mark, and they expand % and $.
func checkDir(dir string) error {
	if i := strings.IndexAny(dir, "\"'\\%$*?[]:\n\r\t#"); i >= 0 {
		return fmt.Errorf("cluster directory %q: sshd's configuration cannot contain the character %q", dir, dir[i])
	}
	return nil
}

// strictModesRefuse returns the reason why sshd's StrictModes would reject an authorized_keys file
// under dir, or "" if sshd would accept the file. Like sshd, strictModesRefuse checks every directory
// from dir up to the given home directory or /.
func strictModesRefuse(dir, home string, uid int) string {
	for p := dir; ; p = filepath.Dir(p) {
		st, err := os.Stat(p)
		if err != nil {
			return err.Error()
		}

		if st.Mode()&0o022 != 0 {
			return p + " is writable by others"
		}
		if owner := ownerOf(st); owner != 0 && owner != uid {
			return fmt.Sprintf("%s belongs to uid %d", p, owner)
		}

		if p == "/" || p == home {
			return ""
		}
	}
}
