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
	"rolekey/internal/finding/fault"
	"rolekey/internal/safetext"
)

// Visitor describes a login: who wants to log in, from where and with which keys.
type Visitor struct {
	From   netip.Addr
	Host   string   // its name, if sshd looks it up; "": the address
	Groups []string // nil: not known
	Locked bool     // the account's password is locked in /etc/shadow
	Keys   []cluster.SSHKey
}

// Refusals returns the reasons why sshd refuses every key of the account, wherever
// the login comes from and whatever is authorized.
func (c Config) Refusals(a Account) []string { return c.listGeneralFaults(a).ListTexts() }

func (c Config) listGeneralFaults(a Account) (list fault.List) {
	if c.PubkeyAuth == "no" {
		list = append(list, c.blameSetting("sshd accepts no keys", "PubkeyAuthentication", "no"))
	}
	if a.UID == 0 && (c.PermitRootLogin == "no" || c.PermitRootLogin == "forced-commands-only") {
		list = append(list, c.blameSetting("sshd does not let root log in with a key", "PermitRootLogin", c.PermitRootLogin))
	}
	return list
}

// Judge returns the reasons why the configuration of sshd refuses a visitor with
// its keys, whatever is authorized. c must be the configuration for logins like
// this one.
func (c Config) Judge(a Account, v Visitor) []string { return c.ListFaults(a, v).ListTexts() }

// ListFaults is Judge with the setting that causes each reason.
func (c Config) ListFaults(a Account, v Visitor) fault.List {
	return slices.Concat(c.listGeneralFaults(a), c.accountRefusals(a, v), c.methodRefusals(), c.keyRefusals(v.Keys))
}

// accountRefusals returns the reasons that come from the lists of users and groups.
func (c Config) accountRefusals(a Account, v Visitor) (list fault.List) {
	from := caller{v.From, v.Host}
	if v.Host == "" {
		from.host = v.From.String()
	}

	listed := func(patterns []string) bool {
		return slices.ContainsFunc(patterns, func(p string) bool { return from.isUser(p, a.Name) })
	}
	refuse := func(name string) {
		list = append(list, c.blameSetting(fmt.Sprintf("sshd does not let %s log in", a.Name), name, strings.Join(c.listWords(name), " ")))
	}

	if listed(c.listWords("DenyUsers")) {
		refuse("DenyUsers")
	}
	if allow := c.listWords("AllowUsers"); len(allow) > 0 && !listed(allow) {
		refuse("AllowUsers")
	}

	if v.Groups != nil && anyGlob(c.listWords("DenyGroups"), v.Groups) {
		refuse("DenyGroups")
	}
	if allow := c.listWords("AllowGroups"); v.Groups != nil && len(allow) > 0 && !anyGlob(allow, v.Groups) {
		refuse("AllowGroups")
	}

	if v.Locked && c.readValue("UsePAM") == "no" {
		f := c.blameSetting("sshd does not let "+a.Name+" log in, because the password is locked", "UsePAM", "no")
		f.Text += "; usermod -p '*' " + a.Name + " unlocks the account and sets no password"
		list = append(list, f)
	}

	return list
}

// methodRefusals returns the reasons that hold for every key.
func (c Config) methodRefusals() (list fault.List) {
	alone := func(methods string) bool { return methods == "any" || methods == "publickey" }
	if methods := strings.Fields(c.readValue("AuthenticationMethods")); len(methods) > 0 && !slices.ContainsFunc(methods, alone) {
		list = append(list, c.blameSetting("sshd asks for more than a key", "AuthenticationMethods", strings.Join(methods, " ")))
	}
	if c.readValue("RefuseConnection") == "yes" {
		list = append(list, c.blameSetting("sshd refuses the connection", "RefuseConnection", "yes"))
	}
	if c.readValue("MaxSessions") == "0" {
		f := c.blameSetting("sshd allows no sessions", "MaxSessions", "0")
		f.Code = fault.NoCommand
		list = append(list, f)
	}
	return list
}

// keyRefusals returns the reasons that depend on the keys.
func (c Config) keyRefusals(keys []cluster.SSHKey) (list fault.List) {
	for _, k := range keys {
		list = append(list, c.listKindFaults(k)...)
	}
	for _, path := range c.listRevocationFiles() {
		list = append(list, c.listRevocationFaults(path, keys)...)
	}
	slices.SortFunc(list, func(a, b fault.Fault) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(list)
}

// listRevocationFiles returns the files of RevokedKeys. From OpenSSH 10.3 on there may be several, and
// sshd prints them like one name with blanks.
func (c Config) listRevocationFiles() []string {
	value := c.readValue("RevokedKeys")
	switch {
	case value == "none":
		return nil
	case exists(value):
		return []string{value}
	}
	return strings.Fields(value)
}

// KindRefusals returns the reasons that depend on the type and size of a key.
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

// Forced returns the setting by which sshd runs another command than the login asks
// for, or runs it in another root folder, and where the setting is. It returns ""
// if there is none.
func (c Config) Forced() string {
	for _, name := range []string{"ForceCommand", "ChrootDirectory"} {
		if value := c.readValue(name); value != "" && value != "none" {
			return name + " " + shorten(value) + c.locateSetting(name)
		}
	}
	return ""
}

// Unread returns an error if sshd reads the keys of the account from no file. It
// returns nil if it reads them, or did not say.
func (c Config) Unread(a Account) error {
	if _, err := c.AllAuthorizedKeys(a); !errors.Is(err, ErrNoAuthorizedKeysFile) || len(c.AuthorizedKeysFile) == 0 {
		return nil
	}
	if c.At("AuthorizedKeysFile") == "" {
		return ErrNoAuthorizedKeysFile
	}
	return fmt.Errorf("%w: %s", ErrNoAuthorizedKeysFile, c.quoteSetting("AuthorizedKeysFile", "none"))
}

// Answered reports whether sshd answered at all.
func (c Config) Answered() bool { return len(c.values) > 0 }

// UseDNS reports whether sshd looks up the names of those who log in.
func (c Config) UseDNS() bool { return c.readValue("UseDNS") == "yes" }

// blameSetting returns the fault of a setting by which sshd refuses a login.
func (c Config) blameSetting(effect, name, value string) fault.Fault {
	return fault.Fault{Code: fault.LoginRefused, Text: effect + ": " + c.quoteSetting(name, value), Setting: name, Place: c.At(name)}
}

// quoteSetting quotes a setting and names its line.
func (c Config) quoteSetting(name, value string) string {
	return "its configuration says " + name + " " + value + c.locateSetting(name)
}

func (c Config) locateSetting(name string) string {
	if at := c.At(name); at != "" {
		return " (" + at + ")"
	}
	return ""
}

// listWords returns the words of a setting, as sshd -T prints them.
func (c Config) listWords(name string) []string { return c.values[normalizeKeyword(name)] }

func (c Config) readValue(name string) string {
	if v := c.listWords(name); len(v) > 0 {
		return v[0]
	}
	return ""
}

const longValue = 100

func shorten(value string) string {
	return safetext.CutText(value, longValue, "…")
}

// algorithmsOf returns the algorithms by which a client can prove that it has the
// key.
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

// errDamaged means that the rest of a file does not fit its beginning.
var errDamaged = errors.New("it is damaged")
