package sshkeys

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/selinux"
)

// ClientConfig holds the host-independent settings of the drop-in configuration file that Rolekey
// generates for ssh(1).
type ClientConfig struct {
	// LocalUser is the local account to which the configuration applies; "" means root. Other users
	// cannot read the key, and their ssh is not affected.
	LocalUser string

	// User is the account to log in to; "" means root.
	User string

	// Identities lists the IdentityFile paths, newest first. They are private key files, or public key
	// files if the agent holds the keys. The list is empty on a node that has no key, where ssh falls
	// back to the user's own keys.
	Identities []string

	// Agent is the socket path of the SSH agent that holds the private keys, or "" if they are stored
	// in files.
	Agent string

	// KnownHosts is the path of the known_hosts file that has the cluster's host keys.
	KnownHosts string

	// RosterHosts is the path of a second file with the cluster's host keys, or "". ssh reads it as a
	// global known_hosts file, so it finds the keys even if the user has set UserKnownHostsFile.
	RosterHosts string

	// Bind returns the local address to use for connections to the given address. It should be an
	// address from which other nodes accept this node's key. If Bind is nil or returns the zero
	// address, the kernel chooses.
	Bind func(to netip.Addr) netip.Addr
}

// Render returns the text of the ssh drop-in file. Each host gets two stanzas:
//
//	Match localuser root host <name>,<first label>
//		HostName <first address>
//	Match localuser root host <name>,<first label>,<addresses>
//		Port …, User …, HostKeyAlias <name>, …
//
// "Match host" sees the host name after any HostName substitution, so aliases for a node in the user's
// own configuration work too. The first stanza's HostName is substituted as well, which is why the
// second stanza lists the addresses. As a result, "ssh <address>" also works for each address, and
// connects to that address.
//
// Invalid hosts are skipped and reported in the error, and the returned text is still valid. If a path
// cannot be expressed in ssh_config syntax, Render returns no text.
func (c ClientConfig) Render(hosts []Host) ([]byte, error) {
	common, err := c.renderCommon()
	if err != nil {
		return nil, fmt.Errorf("make ssh configuration: %w", err)
	}

	hosts = slices.Clone(hosts)
	slices.SortFunc(hosts, func(a, b Host) int { return strings.Compare(string(a.Name), string(b.Name)) })

	var out bytes.Buffer
	out.WriteString("# Written by Rolekey from the cluster's roster. Changes are lost: use ~/.ssh/config,\n# which ssh reads first.\n")

	var errs []error
	short := ShortNames(hosts)
	for _, h := range hosts {
		if err := h.check(); err != nil {
			errs = append(errs, fmt.Errorf("make ssh configuration: node %.64q: %w", string(h.Name), err))
			continue
		}

		names := []string{string(h.Name)}
		if label, ok := short[h.Name]; ok {
			names = append(names, label)
		}
		c.writeStanza(&out, h, names, common)
	}

	return out.Bytes(), errors.Join(errs...)
}

// ShortNames maps each host's name to its first label, for use as an abbreviation. A host is omitted if
// that label is shared with another host, is the whole name, or is a number.
func ShortNames(hosts []Host) map[cluster.Name]string {
	owners := map[string][]cluster.Name{}
	for _, h := range hosts {
		label, _, _ := strings.Cut(string(h.Name), ".")
		owners[label] = append(owners[label], h.Name)
	}
	short := map[cluster.Name]string{}
	for label, names := range owners {
		if _, err := cluster.ParseName(label); err == nil && len(names) == 1 && label != string(names[0]) {
			short[names[0]] = label
		}
	}
	return short
}

func (c ClientConfig) writeStanza(out *bytes.Buffer, h Host, names []string, common string) {
	local := orRoot(c.LocalUser)
	fmt.Fprintf(out, "\nMatch localuser %s host %s\n\tHostName %s\n", local, strings.Join(names, ","), h.Addresses[0])

	bound := map[netip.Addr][]string{} // h's names and addresses, grouped by the local address to bind to
	var order []netip.Addr
	for i, a := range h.Addresses {
		by := []string{a.String()}
		if i == 0 {
			by = append(slices.Clone(names), by...)
		}
		from := c.bind(a)
		if bound[from] == nil {
			order = append(order, from)
		}
		bound[from] = append(bound[from], by...)
	}

	for _, a := range h.Addresses {
		names = append(names, a.String())
	}
	fmt.Fprintf(out, "Match localuser %s host %s\n", local, strings.Join(names, ","))
	fmt.Fprintf(out, "\tPort %d\n\tHostKeyAlias %s\n%s", h.Port, h.Name, common)

	for _, from := range order {
		if !from.IsValid() {
			continue
		}
		if len(order) > 1 {
			fmt.Fprintf(out, "Match localuser %s host %s\n", local, strings.Join(bound[from], ","))
		}
		fmt.Fprintf(out, "\tBindAddress %s\n", from)
	}
}

func (c ClientConfig) bind(to netip.Addr) netip.Addr {
	if c.Bind == nil {
		return netip.Addr{}
	}
	return c.Bind(to)
}

// renderCommon returns the ssh_config lines that are the same for every host.
func (c ClientConfig) renderCommon() (string, error) {
	for _, name := range []string{orRoot(c.LocalUser), orRoot(c.User)} {
		if !userName().MatchString(name) {
			return "", fmt.Errorf("user name %.40q: want letters, digits, dots, hyphens and underscores", name)
		}
	}

	known, err := quotePath(c.KnownHosts)
	if err != nil {
		return "", err
	}

	var out strings.Builder
	// Turn off UpdateHostKeys, which would let ssh add host keys to known_hosts. Only the cluster's
	// roster of nodes may decide which host keys are valid.
	fmt.Fprintf(&out, "\tUser %s\n\tUserKnownHostsFile %s\n\tStrictHostKeyChecking yes\n\tUpdateHostKeys no\n", orRoot(c.User), known)

	if c.RosterHosts != "" {
		if _, err := quotePath(c.RosterHosts); err != nil {
			return "", err
		}
		// ssh expands no percent signs in this option. Its default files follow, so that their
		// @revoked lines still apply.
		fmt.Fprintf(&out, "\tGlobalKnownHostsFile \"%s\" /etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2\n", c.RosterHosts)
	}

	for _, file := range c.Identities {
		id, err := quotePath(file)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&out, "\tIdentityFile %s\n", id)
	}

	if c.Agent != "" {
		sock, err := quotePath(c.Agent)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&out, "\tIdentityAgent %s\n", sock)
	}

	if len(c.Identities) > 0 {
		out.WriteString("\tIdentitiesOnly yes\n")
	}

	return out.String(), nil
}

var userName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_.-]{0,63}$`) })

func orRoot(name string) string {
	if name == "" {
		return "root"
	}
	return name
}

// quotePath formats an absolute path as one ssh_config argument. It adds quotes to protect spaces, and
// doubles percent signs to prevent token expansion. It rejects paths with "${", which ssh expands and
// which cannot be escaped. It also rejects backslashes and double quotes, because ssh versions differ
// in how they treat them inside quotes.
func quotePath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		return "", fmt.Errorf("path %q: want an absolute path", path)
	}
	bad := func(r rune) bool { return r < ' ' || r == 0x7f || r == '"' || r == '\\' }
	if strings.ContainsFunc(path, bad) || strings.Contains(path, "${") {
		return "", fmt.Errorf("path %q: ssh's configuration cannot hold double quotes, backslashes, control characters or ${", path)
	}
	return `"` + strings.ReplaceAll(path, "%", "%%") + `"`, nil
}

// WriteClientConfig writes text to the ssh drop-in file at path, unless the file is already up to date.
// The file is not synced, since it can be regenerated. It is world-readable, because ssh reads it with
// the permissions of whoever runs ssh.
func WriteClientConfig(path string, text []byte) (changed bool, err error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.Mode().Perm() == 0o644 {
		if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
			return false, nil
		}
	}

	if dir := filepath.Dir(path); atomicfile.Missing(dir) {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil { // Chmod overrides the umask
			return false, fmt.Errorf("write ssh configuration: %w", err)
		}
		selinux.LabelNew(dir)
	}

	if err := writeLabeled(path, text, atomicfile.Derived(0o644)); err != nil {
		return false, fmt.Errorf("write ssh configuration: %w", err)
	}
	return true, nil
}

// writeLabeled atomically replaces the file at path, setting the new file's SELinux label before it is
// renamed into place.
func writeLabeled(path string, text []byte, o atomicfile.Options) error {
	o.Check = func() error {
		selinux.LabelReplacement(atomicfile.TempName(path), path)
		return nil
	}
	return atomicfile.Write(path, text, o)
}

// RemoveClientConfig removes the ssh drop-in file at path, if it exists.
func RemoveClientConfig(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove ssh configuration: %w", err)
	}
	return nil
}
