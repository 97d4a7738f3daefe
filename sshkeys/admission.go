package sshkeys

import (
	"crypto/rsa"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/safetext"
)

// Visitor describes a login attempt to check against sshd's configuration: where it comes from, which
// keys it offers, and the state of the target account.
type Visitor struct {
	From   netip.Addr
	Host   string   // host name of From, if sshd resolves it; if empty, the address is used
	Groups []string // groups of the target account; nil if unknown
	Locked bool     // whether the account's password is locked in /etc/shadow
	Keys   []cluster.SSHKey
}

// Refusals returns a message for each setting that makes sshd refuse all public key logins to the given
// account. Such a setting applies wherever the login comes from, and whatever authorized_keys contains.
func (c Config) Refusals(a Account) []string { return c.listAccountFaults(a).ListTexts() }

// listAccountFaults returns the faults that Refusals describes.
func (c Config) listAccountFaults(a Account) fault.List {
	return slices.Concat(c.listGeneralFaults(a), c.listStepFaults(a), c.listConnectionFaults())
}

func (c Config) listGeneralFaults(a Account) (list fault.List) {
	if c.PubkeyAuth == "no" {
		list = append(list, c.blameSetting("sshd accepts no keys", "PubkeyAuthentication", "no"))
	}
	if a.UID == 0 && (c.PermitRootLogin == "no" || c.PermitRootLogin == "forced-commands-only") {
		list = append(list, c.blameSetting("sshd does not let root log in with a key", "PermitRootLogin", c.PermitRootLogin))
	}
	return list
}

// ListFaults returns the reasons for which sshd would refuse a login of v to the account a. Each fault
// identifies the responsible sshd setting.
func (c Config) ListFaults(a Account, v Visitor) fault.List {
	return slices.Concat(c.listGeneralFaults(a), c.accountRefusals(a, v), c.methodRefusals(), c.keyRefusals(v.Keys))
}

// accountRefusals returns the reasons why sshd would refuse the login because of AllowUsers, DenyUsers,
// AllowGroups, DenyGroups or a locked password.
func (c Config) accountRefusals(a Account, v Visitor) (list fault.List) {
	from := caller{v.From, v.Host}
	listed := func(patterns []string) bool {
		return slices.ContainsFunc(patterns, func(p string) bool { return from.isUser(p, a.Name) })
	}
	if listed(c.listSettingValues("DenyUsers")) {
		list = append(list, c.blameList(a, "DenyUsers"))
	}
	if allow := c.listSettingValues("AllowUsers"); len(allow) > 0 && !listed(allow) {
		list = append(list, c.blameList(a, "AllowUsers"))
	}

	if v.Groups != nil {
		list = append(list, c.listGroupFaults(a, v.Groups)...)
	}
	return append(list, c.listLockFaults(a, v)...)
}

// listGroupFaults checks DenyGroups and AllowGroups for an account with the given groups.
func (c Config) listGroupFaults(a Account, groups []string) (list fault.List) {
	if anyGlob(c.listSettingValues("DenyGroups"), groups) {
		list = append(list, c.blameList(a, "DenyGroups"))
	}
	if allow := c.listSettingValues("AllowGroups"); len(allow) > 0 && !anyGlob(allow, groups) {
		list = append(list, c.blameList(a, "AllowGroups"))
	}
	return list
}

// listLockFaults returns a fault if sshd refuses the account because its password is locked.
func (c Config) listLockFaults(a Account, v Visitor) fault.List {
	if !v.Locked || !c.lacksPAM() {
		return nil
	}
	f := c.blameSetting("sshd does not let "+a.Name+" log in, because the password is locked", "UsePAM", "no")
	f.Text += "; usermod -p '*' " + a.Name + " unlocks the account and sets no password"
	return fault.List{f}
}

// blameList returns a fault which says that the named list of users or groups keeps account a out.
func (c Config) blameList(a Account, name string) fault.Fault {
	return c.blameSetting(fmt.Sprintf("sshd does not let %s log in", a.Name), name, strings.Join(c.listSettingValues(name), " "))
}

// methodRefusals checks the sshd settings AuthenticationMethods, RefuseConnection and MaxSessions. It
// returns a fault for each setting that keeps a client from opening a session with only a key. These
// faults apply to all keys.
func (c Config) methodRefusals() (list fault.List) {
	alone := func(methods string) bool { return methods == "any" || methods == "publickey" }
	if methods := strings.Fields(c.readValue("AuthenticationMethods")); len(methods) > 0 && !slices.ContainsFunc(methods, alone) {
		list = append(list, c.blameSetting("sshd asks for more than a key", "AuthenticationMethods", strings.Join(methods, " ")))
	}

	return slices.Concat(list, c.listConnectionFaults(), c.listSessionFaults())
}

// listSessionFaults returns a fault if MaxSessions prevents every command and shell.
func (c Config) listSessionFaults() fault.List {
	if c.readValue("MaxSessions") != "0" {
		return nil
	}
	f := c.blameSetting("sshd allows no sessions", "MaxSessions", "0")
	f.Code = fault.NoCommand
	return fault.List{f}
}

// listConnectionFaults returns a fault if RefuseConnection is set, which prevents every login.
func (c Config) listConnectionFaults() fault.List {
	if c.readValue("RefuseConnection") != "yes" {
		return nil
	}
	return fault.List{c.blameSetting("sshd refuses the connection", "RefuseConnection", "yes")}
}

// keyRefusals returns the reasons why sshd would refuse any of the given keys because of its type, its
// size or the RevokedKeys setting.
func (c Config) keyRefusals(keys []cluster.SSHKey) (list fault.List) {
	for _, k := range keys {
		list = append(list, c.listKindFaults(k)...)
	}
	for _, path := range c.ListRevocationFiles() {
		list = append(list, c.listRevocationFaults(path, keys)...)
	}
	slices.SortFunc(list, func(a, b fault.Fault) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(list)
}

// ListRevocationFiles returns the paths in sshd's RevokedKeys setting. From OpenSSH 10.3 on, the
// setting may have several paths. In sshd's output, they look like a single path with spaces. So the
// whole value is treated as one path if such a file exists, and is split at the spaces otherwise.
func (c Config) ListRevocationFiles() []string {
	value := c.readValue("RevokedKeys")
	switch {
	case value == "none":
		return nil
	case exists(value):
		return []string{value}
	}
	return strings.Fields(value)
}

// KindRefusals returns the reasons why sshd would refuse k because of its type or size.
func (c Config) KindRefusals(k cluster.SSHKey) []string { return c.listKindFaults(k).ListTexts() }

func (c Config) listKindFaults(k cluster.SSHKey) (list fault.List) {
	if !c.allowsType("PubkeyAcceptedAlgorithms", k.Type) {
		list = append(list, c.blameSetting(fmt.Sprintf("sshd accepts no keys of type %s", k.Type),
			"PubkeyAcceptedAlgorithms", shorten(c.readValue("PubkeyAcceptedAlgorithms"))))
	}
	least, _ := strconv.Atoi(c.readValue("RequiredRSASize"))
	if bits := rsaBits(k); bits > 0 && bits < least {
		list = append(list, c.blameSetting(fmt.Sprintf("sshd accepts no RSA keys of %d bits", bits), "RequiredRSASize", strconv.Itoa(least)))
	}
	return list
}

func (c Config) listRevocationFaults(path string, keys []cluster.SSHKey) (list fault.List) {
	revoked, err := readRevoked(path)
	if err != nil {
		return fault.List{c.blameSetting(fmt.Sprintf("sshd accepts no keys, because it cannot read the list of revoked keys (%v)", err), "RevokedKeys", path)}
	}
	for _, k := range keys {
		if revoked(k) {
			list = append(list, c.blameSetting(fmt.Sprintf("sshd refuses the key %s, which is revoked", Fingerprint(k)), "RevokedKeys", path))
		}
	}
	return list
}

// Forced describes the ForceCommand or ChrootDirectory setting, either of which keeps sshd from running
// the client's command as requested. The description has the setting's name, value and location. Forced
// returns "" if neither is set.
func (c Config) Forced() string {
	for _, name := range []string{"ForceCommand", "ChrootDirectory"} {
		if value := c.readValue(name); value != "" && value != "none" {
			return name + " " + shorten(value) + c.locateSetting(name)
		}
	}
	return ""
}

// Unread returns an error if sshd's configuration disables authorized_keys files for the given account.
// If sshd did not report the AuthorizedKeysFile setting, the result is nil.
func (c Config) Unread(a Account) error {
	if _, err := c.AllAuthorizedKeys(a); !errors.Is(err, ErrNoAuthorizedKeysFile) || len(c.AuthorizedKeysFile) == 0 {
		return nil
	}
	if c.At("AuthorizedKeysFile") == "" {
		return ErrNoAuthorizedKeysFile
	}
	return fmt.Errorf("%w: %s", ErrNoAuthorizedKeysFile, c.quoteSetting("AuthorizedKeysFile", "none"))
}

// Answered reports whether c contains any settings, which means that querying sshd succeeded.
func (c Config) Answered() bool { return len(c.values) > 0 }

// UseDNS reports whether sshd resolves its clients' addresses to host names.
func (c Config) UseDNS() bool { return c.readValue("UseDNS") == "yes" }

// blameSetting returns a LoginRefused fault that is caused by the sshd setting with the given name and
// value. The parameter effect describes the setting's effect, and begins the fault's message.
func (c Config) blameSetting(effect, name, value string) fault.Fault {
	return fault.Fault{Code: fault.LoginRefused, Text: effect + ": " + c.quoteSetting(name, value), Setting: name, Place: c.At(name)}
}

// quoteSetting formats an sshd setting for use in a message, with its file and line if they are known.
func (c Config) quoteSetting(name, value string) string {
	return "its configuration says " + name + " " + value + c.locateSetting(name)
}

func (c Config) locateSetting(name string) string {
	if at := c.At(name); at != "" {
		return " (" + at + ")"
	}
	return ""
}

// listSettingValues returns the values of the named setting, one for each line that sshd -T printed for it.
func (c Config) listSettingValues(name string) []string { return c.values[normalizeKeyword(name)] }

func (c Config) readValue(name string) string {
	if v := c.listSettingValues(name); len(v) > 0 {
		return v[0]
	}
	return ""
}

const longValue = 100

func shorten(value string) string {
	return safetext.CutText(value, longValue, "…")
}

// algorithmsOf returns the signature algorithms that can be used to authenticate with key k.
func algorithmsOf(k cluster.SSHKey) []string {
	if k.Type == ssh.KeyAlgoRSA {
		return []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}
	}
	return []string{k.Type}
}

func rsaBits(k cluster.SSHKey) int {
	parsed, err := ssh.ParsePublicKey(k.Blob)
	if err != nil {
		return 0
	}
	if c, ok := parsed.(ssh.CryptoPublicKey); ok {
		if r, ok := c.CryptoPublicKey().(*rsa.PublicKey); ok {
			return r.N.BitLen()
		}
	}
	return 0
}

// errDamaged is returned for a file that has the magic number of a key revocation list but cannot be
// parsed as one.
var errDamaged = errors.New("it is damaged")
