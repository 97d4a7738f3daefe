package ganetitest

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"strings"
	"sync"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/tools/ganeti"
)

// MakeKey returns a public key as "TYPE BASE64". Equal seeds give equal keys.
func MakeKey(seed string) string {
	sum := sha256.Sum256([]byte(seed))
	signer, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(sum[:]))
	if err != nil {
		panic(err)
	}
	signers.Store(ssh.FingerprintSHA256(signer.PublicKey()), signer)
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(signer.PublicKey())))
}

// signers maps the fingerprint of each key created by MakeKey to its private key, an ssh.Signer.
var signers sync.Map

const hostKeyRefused = "Host key verification failed."

// DescribeLine parses an authorized_keys line into the form that Inspect reports. It panics if the line
// has no key.
func DescribeLine(line string) ganeti.KeyLine {
	key, comment, options, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		panic(err)
	}
	return ganeti.KeyLine{Fingerprint: ssh.FingerprintSHA256(key), Type: key.Type(), Comment: comment, HasOptions: len(options) > 0}
}

func describeLines(lines []string) (described []ganeti.KeyLine) {
	for _, line := range lines {
		described = append(described, DescribeLine(line))
	}
	return described
}

func hasKey(lines []string, key string) bool {
	return key != "" && slices.ContainsFunc(lines, func(line string) bool {
		return DescribeLine(line).Fingerprint == DescribeLine(key).Fingerprint
	})
}

func compareNames(a, b cluster.Name) int { return cmp.Compare(a, b) }

func (m *Machine) makeRootKey() string {
	return MakeKey("root of "+string(m.Name)) + " root@" + string(m.Name)
}

func (m *Machine) authorizeLine(line string) {
	if !hasKey(m.Authorized, line) {
		m.Authorized = append(m.Authorized, line)
	}
}

// reaches reports whether Ganeti's ssh on m can log in to the given machine.
func (m *Machine) reaches(to *Machine) bool {
	offered := m.OffersOwnKey || m.c.RolekeyOffersKey == nil || !m.c.RolekeyOffersKey(m.Name)
	return (m.Pinned || m.knowsHost(to)) && (m.isAdmittedByRolekey(to) || offered && m.opensWithOwnKey(to))
}

func (m *Machine) isAdmittedByRolekey(to *Machine) bool {
	return m.c.RolekeyAdmits != nil && m.c.RolekeyAdmits(m.Name, to.Name)
}

// knowsHost reports whether Ganeti's known_hosts file on m contains a host key of the given machine.
func (m *Machine) knowsHost(to *Machine) bool {
	return slices.ContainsFunc(m.KnownHosts, func(line string) bool {
		_, key, _ := strings.Cut(line, " ")
		return hasKey(to.HostKeys, key) || hasKey([]string{to.Facts.HostKey}, key)
	})
}

// explainRefusal simulates a login from m to the given machine, using the given kind of key. It returns
// the error message that ssh would print, or "" if the login works.
func (m *Machine) explainRefusal(with ganeti.KeyOwner, to *Machine) string {
	switch {
	case to == nil || to.Down:
		return "No route to host"
	case with == ganeti.RolekeyKeys && !m.Pinned, with != ganeti.RolekeyKeys && !m.knowsHost(to):
		return hostKeyRefused
	case with == ganeti.RolekeyKeys && !m.isAdmittedByRolekey(to), with == ganeti.GanetiKeys && !hasKey(to.Authorized, m.RootKey),
		with == ganeti.SiteKeys && !m.opensWithOwnKey(to):
		return "Permission denied (publickey)."
	}
	return ""
}
