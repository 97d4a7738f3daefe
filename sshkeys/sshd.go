package sshkeys

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// Version is a version of OpenSSH. The zero Version is unknown.
type Version struct{ Major, Minor int }

// AtLeast reports whether v is major.minor or later.
func (v Version) AtLeast(major, minor int) bool {
	return v.Major > major || (v.Major == major && v.Minor >= minor)
}

// String returns the version in a form such as "9.2", or "unknown" for the zero Version.
func (v Version) String() string {
	if v == (Version{}) {
		return "unknown"
	}
	return strconv.Itoa(v.Major) + "." + strconv.Itoa(v.Minor)
}

var versionText = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\bOpenSSH_(?:for_Windows_)?([0-9]{1,3})\.([0-9]{1,3})`)
})

// ParseVersion finds the version in the output of sshd -V or ssh -V. Servers before
// 9.2 do not know -V, but their error message has the version.
func ParseVersion(output []byte) (Version, error) {
	m := versionText().FindSubmatch(output)
	if m == nil {
		return Version{}, fmt.Errorf("parse sshd version: no OpenSSH version in %.80q", output)
	}
	major, err1 := strconv.Atoi(string(m[1]))
	minor, err2 := strconv.Atoi(string(m[2]))
	if err := errors.Join(err1, err2); err != nil {
		return Version{}, fmt.Errorf("parse sshd version: %w", err)
	}
	return Version{major, minor}, nil
}

// Config is the part of sshd's effective configuration that Rolekey needs.
type Config struct {
	AuthorizedKeysFile []string // paths as configured, with tokens such as %h not expanded
	HostKey            []string // paths of the private host keys; append .pub for the public keys
	Port               []uint16
	StrictModes        bool
	PermitRootLogin    string // "yes", "no", etc.; empty if sshd did not report the setting
	PubkeyAuth         string // "yes" or "no"
	Listen             []netip.AddrPort
	Source             KeySource

	values map[string][]string // every setting that sshd -T printed, by lower-case keyword
	from   sources
}

// ParseConfig parses the output of sshd -T. Values are not quoted in that output, so a path with a
// space looks like two paths. Such a path cannot be detected reliably, and the administrator must also
// set it in noded's own configuration.
func ParseConfig(sshdT string) Config {
	c := Config{Source: parseKeySource(sshdT), values: map[string][]string{}}
	for text := range strings.Lines(sshdT) {
		key, value, _ := strings.Cut(strings.TrimSpace(text), " ")
		key = normalizeKeyword(key)
		c.values[key] = append(c.values[key], value)

		switch key {
		case "authorizedkeysfile":
			c.AuthorizedKeysFile = append(c.AuthorizedKeysFile, strings.Fields(value)...)
		case "hostkey":
			c.HostKey = append(c.HostKey, value)
		case "strictmodes":
			c.StrictModes = value == "yes"
		case "permitrootlogin":
			c.PermitRootLogin = value
		case "pubkeyauthentication":
			c.PubkeyAuth = value
		case "port":
			if p, err := strconv.ParseUint(value, 10, 16); err == nil && p != 0 {
				c.Port = append(c.Port, uint16(p))
			}
		case "listenaddress":
			if a, err := netip.ParseAddrPort(value); err == nil {
				c.Listen = append(c.Listen, a)
			}
		}
	}

	return c
}

// ErrNoAuthorizedKeysFile means that sshd reads no authorized_keys file.
var ErrNoAuthorizedKeysFile = errors.New("sshd reads no authorized_keys file")

// AuthorizedKeys returns the first authorized_keys file for the account.
func (c Config) AuthorizedKeys(a Account) (string, error) {
	all, err := c.AllAuthorizedKeys(a)
	if err != nil {
		return "", err
	}
	return all[0], nil
}

// AllAuthorizedKeys returns the absolute paths of the authorized_keys files that sshd reads for account
// a. It returns ErrNoAuthorizedKeysFile instead of an empty list.
func (c Config) AllAuthorizedKeys(a Account) ([]string, error) {
	var all []string
	for _, text := range c.AuthorizedKeysFile {
		if strings.EqualFold(text, "none") {
			continue
		}

		path, err := expandTokens(text, a)
		if err != nil {
			return nil, fmt.Errorf("find authorized_keys: %w", err)
		}

		if !filepath.IsAbs(path) {
			path = filepath.Join(a.Home, path)
		}
		if !filepath.IsAbs(path) {
			return nil, fmt.Errorf("find authorized_keys: home %q of %s is not absolute", a.Home, a.Name)
		}

		path = filepath.Clean(path)
		if !slices.Contains(all, path) {
			all = append(all, path)
		}
	}

	if len(all) == 0 {
		return nil, ErrNoAuthorizedKeysFile
	}
	return all, nil
}

func expandTokens(text string, a Account) (string, error) {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			out.WriteByte(text[i])
			continue
		}

		i++
		if i == len(text) {
			return "", fmt.Errorf("path %q ends in %%", text)
		}

		switch text[i] {
		case '%':
			out.WriteByte('%')
		case 'h':
			out.WriteString(a.Home)
		case 'u':
			out.WriteString(a.Name)
		case 'U':
			out.WriteString(strconv.Itoa(a.UID))
		default:
			return "", fmt.Errorf("path %q: unknown token %%%c", text, text[i])
		}
	}

	return out.String(), nil
}

// HostKeys reads the public host keys of this machine's sshd. Missing files, and keys of a type or size
// that Rolekey does not accept, are reported in the error. The usable keys are returned even if there
// is an error.
func (c Config) HostKeys() ([]cluster.SSHKey, error) {
	var keys []cluster.SSHKey
	var errs []error
	for _, private := range c.HostKey {
		text, err := atomicfile.ReadFile(private+".pub", maxKeyFile)
		if err != nil {
			errs = append(errs, fmt.Errorf("read host key: %w", err))
			continue
		}

		k, err := ParsePublicLine(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("read host key %s.pub: %w", private, err))
			continue
		}
		keys = append(keys, k)
	}

	return keys, errors.Join(errs...)
}
