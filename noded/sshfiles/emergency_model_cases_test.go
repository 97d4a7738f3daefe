package sshfiles_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// modelCase is a configuration of sshd, a key, and the logins with which to check the verdicts about them.
type modelCase struct {
	config, included string // the content of sshd_config, and of the file that it may include

	user     string
	isLocked bool
	keyType  string
	keyFile  string         // "keys" or "other", in the account's home
	from     []netip.Prefix // the key's from= option

	clients []netip.Addr
	ends    []netip.AddrPort // client i connects to end i
}

func (c modelCase) String() string {
	return fmt.Sprintf("user %s, locked %t, %s key in %q from %v\n--- sshd_config\n%s\n--- included\n%s",
		c.user, c.isLocked, c.keyType, c.keyFile, c.from, c.config, c.included)
}

// has reports whether the configuration contains any of the texts.
func (c modelCase) has(texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(c.config+c.included, text) })
}

// generator makes up a case. It derives all patterns and most clients from a few addresses, so that they
// overlap.
type generator struct {
	*rand.Rand
	anchors []netip.Addr
}

func generateCase(seed uint64) modelCase {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	g.anchors = []netip.Addr{g.makeAddress(), g.makeAddress(), g.makeAddress()}

	c := modelCase{
		user:     g.pick("root", "root", "root", "deploy"),
		isLocked: g.IntN(15) == 0,
		keyType:  g.pick(ssh.KeyAlgoED25519, ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoRSA),
		keyFile:  g.pick("keys", "keys", "keys", "keys", "keys", "other"),
	}
	for g.IntN(5) == 0 {
		c.from = append(c.from, g.makeNetwork())
	}

	// sshd takes the first value of a setting, so the default for the key file comes last.
	c.config = g.repeat(0, 2, "\n", g.makeSetting) + "\nAuthorizedKeysFile keys\nPort 22\nPort 2222\n"
	c.config += g.pick("", "", "UseDNS yes\n") + g.pick("", "UsePAM yes\n")
	c.config += g.repeat(0, 3, "\n", g.makeBlock)
	if g.IntN(6) == 0 {
		c.config += "\nInclude " + modelDir + "/included"
		c.included = g.makeBlock()
	}

	for _, a := range g.anchors {
		for _, client := range []netip.Addr{a, g.makeNeighbor(a)} {
			c.clients = append(c.clients, client)
			c.ends = append(c.ends, netip.AddrPortFrom(g.makeEnd(client), []uint16{22, 2222}[g.IntN(2)]))
		}
	}

	if !c.has("Match", "@") && len(c.from) == 0 {
		c.clients = c.clients[:1] // sshd treats all clients alike
	}
	return c
}

func (g *generator) pick(texts ...string) string { return texts[g.IntN(len(texts))] }

// repeat joins between least and most results of generate.
func (g *generator) repeat(least, most int, separator string, generate func() string) string {
	var list []string
	for range least + g.IntN(most-least+1) {
		list = append(list, generate())
	}
	return strings.Join(list, separator)
}

func (g *generator) makeAddress() netip.Addr {
	switch g.IntN(5) {
	case 0: // these have host names
		return netip.MustParseAddr(g.pick("10.1.0.1", "10.1.0.9", "127.0.0.9", "fd00::9"))
	case 1:
		return netip.MustParseAddr(g.pick("fd00::", "fd00:1::", "fd00:1a:0:1::", "fd10::1:0:", "fd00:0:0:1:1:1:0:") + g.pick("1", "9", "10", "a0f"))
	}
	return netip.MustParseAddr(g.pick("10.", "10.", "127.") + g.pick("0.", "1.", "1.", "10.") + g.pick("0.", "0.", "1.") + g.pick("1", "2", "9", "16", "100", "129"))
}

// makeNeighbor returns an address that differs from a in one byte, but is still local.
func (g *generator) makeNeighbor(a netip.Addr) netip.Addr {
	bytes := a.AsSlice()
	last := len(bytes) - 1
	bytes[[]int{last, last, last - 1, 1, 3}[g.IntN(5)]] = byte(1 + g.IntN([]int{20, 254}[g.IntN(2)]))
	neighbor, _ := netip.AddrFromSlice(bytes)
	return neighbor
}

// makeEnd returns a server address of the client's family.
func (g *generator) makeEnd(client netip.Addr) netip.Addr {
	if a := g.pickAnchor(); a.Is4() == client.Is4() {
		return a
	}
	return g.makeNeighbor(client)
}

func (g *generator) pickAnchor() netip.Addr { return g.anchors[g.IntN(len(g.anchors))] }

func (g *generator) makeNetwork() netip.Prefix {
	a := g.pickAnchor()
	lengths := []int{0, 8, 16, 23, 24, 25, 29, a.BitLen() / 2, a.BitLen() - 3, a.BitLen()}
	return netip.PrefixFrom(a, lengths[g.IntN(len(lengths))]).Masked()
}

// makeGlob replaces a part of text by a wildcard.
func (g *generator) makeGlob(text string) string {
	at := 1 + g.IntN(len(text)-1)
	lastField := strings.LastIndexAny(text, ".:") + 1
	return g.pick(text[:lastField]+"*", text[:at]+"*", text[:at]+"*", "*"+text[at:], text[:at]+"?"+text[at+1:], text[:at/2]+"*"+text[at:])
}

func (g *generator) makeAddressPattern() string {
	a := g.pickAnchor().String()
	return g.pick(a, g.makeNetwork().String(), g.makeNetwork().String(), g.makeGlob(a), g.makeGlob(a), strings.ToUpper(g.makeGlob(a)))
}

func (g *generator) makeHostPattern() string {
	name := g.pick("a.example.com", "GW.example.com", "b.example.org", "db1.example.com")
	return g.pick(name, g.makeGlob(name), "*.example.com", g.makeAddressPattern(), g.makeAddressPattern())
}

// makeList returns a list of patterns, some of which are negated.
func (g *generator) makeList(makePattern func() string) string {
	first := g.pick("*,!", "", "", "") + makePattern()
	return first + g.repeat(0, 2, "", func() string { return g.pick(",", ",!") + makePattern() })
}

func (g *generator) makeUser() string  { return g.pick("root", "root", "deploy", "r??t", "*", "alice") }
func (g *generator) makeGroup() string { return g.pick("root", "ops", "o*", "guests", "deploy") }

func (g *generator) makeUserEntry() string {
	return g.makeUser() + g.pick("", "@"+g.makeList(g.makeAddressPattern), "@"+g.makeList(g.makeHostPattern))
}

func (g *generator) makeBlock() string {
	condition := func() string {
		return g.pick(
			"Address "+g.makeList(g.makeAddressPattern),
			"Address "+g.makeList(g.makeAddressPattern),
			`address "`+g.makeList(g.makeAddressPattern)+`"`,
			"Host "+g.makeList(g.makeHostPattern),
			"LocalAddress "+g.makeList(g.makeAddressPattern),
			"LocalPort "+g.pick("22", "2222"),
			"User "+g.makeList(g.makeUser),
			"Group "+g.pick(g.makeList(g.makeGroup), `"domain admins,ops"`),
		)
	}
	return "Match " + g.repeat(1, 2, " ", condition) + g.pick("", "", " # host's address") + "\n" + g.repeat(1, 2, "\n", g.makeSetting)
}

func (g *generator) makeSetting() string {
	methods := g.pick("publickey", "password", "publickey,password", "publickey,keyboard-interactive",
		"publickey,keyboard-interactive:pam publickey,password", "password publickey", "publickey,password password")
	return g.pick(
		"PermitRootLogin "+g.pick("yes", "no"),
		"PermitRootLogin "+g.pick("yes", "no", "prohibit-password", "without-password", "forced-commands-only"),
		"PubkeyAuthentication "+g.pick("yes", "no"),
		"AuthenticationMethods "+methods,
		"AuthenticationMethods "+methods+"\nPermitRootLogin yes",
		g.pick("PasswordAuthentication ", "KbdInteractiveAuthentication ")+g.pick("yes", "no"),
		"AllowUsers "+g.repeat(1, 3, " ", g.makeUserEntry),
		"DenyUsers "+g.makeUserEntry(),
		g.pick("AllowGroups ", "AllowGroups ", "DenyGroups ")+g.repeat(1, 2, " ", g.makeGroup),
		"PubkeyAcceptedAlgorithms "+g.pick("ssh-ed25519", "-ssh-ed25519", "ecdsa-*,rsa-sha2-256", "-rsa-*", "+ssh-rsa", "ssh-*", "^rsa-sha2-512"),
		"RequiredRSASize "+g.pick("2048", "3072"),
		"AuthorizedKeysFile "+g.pick("keys", "other", "other keys", "%h/other", "none"),
	)
}
