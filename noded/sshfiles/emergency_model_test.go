package sshfiles_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/sshd"
	"rolekey/noded/sshfiles"
	"rolekey/sshkeys"
)

// The verdicts about an emergency key.
const (
	counted = "counted"
	missing = "missing"
	unknown = "unknown"
)

// verdicts is what Rolekey concludes about a case.
type verdicts struct {
	emergency  string
	isRefused  bool // JudgePeople refuses the key
	hasNoLogin bool // KeySources.NoLogin is set
	isListed   bool // KeySources.Files has the key's file
	isPartial  bool // the key sources come with an error
}

// modelCheck compares verdicts with logins, and counts both.
type modelCheck struct {
	*modelMachine
	counts map[string]int
}

// judge returns the verdicts about the installed case, and a function that reports whether JudgePeople
// refuses the key for a person who may come only from the given networks.
func (m modelCheck) judge(t *testing.T, c modelCase) (v verdicts, refuses func(...netip.Prefix) bool) {
	t.Helper()
	at := paths.Layout{Root: "/"}
	overrides := sshd.Overrides{SSHD: m.sshd, SSHDConfig: modelConfig, User: c.user, Home: modelDir + "/home"}
	server := sshd.New(sshd.Config{Paths: at, Overrides: overrides, Log: zap.NewNop()})
	set, err := server.Current(t.Context())
	if err != nil {
		// The only invalid configurations that are generated disable all methods that they demand.
		if !c.has("AuthenticationMethods") || !c.has("Authentication no") {
			t.Errorf("%v\n%s", err, c)
		}
		return verdicts{}, nil
	}

	key := sshkeys.KeyOf(m.keys[c.keyType].PublicKey())
	refuses = func(from ...netip.Prefix) bool {
		refused, err := server.JudgePeople(t.Context(), []sshkeys.Person{{Keys: []cluster.SSHKey{key}, From: from}})
		must(t, err)
		return len(refused) > 0
	}
	v.isRefused = refuses(c.from...)

	sources, err := server.ListKnownKeySources(t.Context(), set)
	v.hasNoLogin = sources.NoLogin != ""
	v.isListed = slices.Contains(sources.Files, modelDir+"/home/"+c.keyFile)
	v.isPartial = err != nil

	search := sshfiles.EmergencySearch{
		Account: set.Account,
		Now:     time.Now(),
		Read: func(path string) ([]sshkeys.ForeignKey, error) {
			text, _ := os.ReadFile(path) // a missing file has no keys
			return sshkeys.Owner{}.ListForeignKeys(text, nil), nil
		},
		IsRevoked:   func(k cluster.SSHKey) bool { return !k.Equal(key) },
		IsOfMachine: func(sshkeys.ForeignKey) bool { return false },
	}
	switch found := search.Find(new(sshfiles.LoginKinds).List(t.Context(), server, set, at)); {
	case len(found.Keys) > 0:
		v.emergency = counted
	case found.IsCertain():
		v.emergency = missing
	default:
		v.emergency = unknown
	}
	return v, refuses
}

// check installs a case, and fails the test if a login contradicts a verdict. It returns zero verdicts if
// sshd rejects the configuration.
func (m modelCheck) check(t *testing.T, name string, c modelCase) (v verdicts, admitted int) {
	t.Helper()
	m.install(t, c)
	v, refuses := m.judge(t, c)
	if refuses == nil {
		m.counts["rejected configurations"]++
		return v, 0
	}

	// In such a case, the client's address alone decides, so a refusal must also be found.
	isExact := len(c.from) == 0 && c.keyFile == "keys" && !v.isPartial &&
		!c.has("Local", "UseDNS", "other", "none", "ssh-*", "+ssh-rsa")

	for i, client := range c.clients {
		isAdmitted := m.admits(t, c, client, c.ends[i])
		isClientRefused := refuses(netip.PrefixFrom(client, client.BitLen()))
		for claim, isWrong := range map[string]bool{
			"the emergency key counts":          !isAdmitted && v.emergency == counted,
			"the emergency key is missing":      isAdmitted && v.emergency == missing && len(c.from) == 0,
			"the person is refused":             isAdmitted && v.isRefused,
			"this client is refused":            isAdmitted && isClientRefused,
			"nothing refuses this client":       !isAdmitted && !isClientRefused && isExact,
			"no key can log in":                 isAdmitted && v.hasNoLogin,
			"sshd does not read the key's file": isAdmitted && !v.isListed && !v.isPartial,
		} {
			if isWrong {
				m.counts["wrong: "+claim]++
				t.Errorf("%s: Rolekey says that %s, but sshd admits %s at %s: %t\n%s", name, claim, client, c.ends[i], isAdmitted, c)
			}
		}

		m.count("logins", true)
		m.count("logins admitted", isAdmitted)
		m.count("clients refused", isClientRefused)
		if isAdmitted {
			admitted++
		}
	}

	m.count("configurations", true)
	m.count("configurations with both outcomes", admitted > 0 && admitted < len(c.clients))
	m.count("configurations not covered", v.isPartial)
	m.count("emergency key "+v.emergency, true)
	m.count("people refused", v.isRefused)
	m.count("no login", v.hasNoLogin)
	return v, admitted
}

func (m modelCheck) count(what string, applies bool) {
	if applies {
		m.counts[what]++
	}
}

// TestVerdictsAgreeWithLogins compares Rolekey's verdicts about generated configurations with logins to a
// real sshd. The clients are chosen without regard to Rolekey's samples. Set ROLEKEY_MODEL_SEEDS to a range
// such as 1-3000 for more cases, and ROLEKEY_SSHD for another sshd.
func TestVerdictsAgreeWithLogins(t *testing.T) {
	machine := enterModelMachine(t)
	if machine == nil {
		return
	}

	var first, last uint64
	_, err := fmt.Sscanf(cmp.Or(os.Getenv("ROLEKEY_MODEL_SEEDS"), "1-16"), "%d-%d", &first, &last)
	must(t, err)

	m := modelCheck{machine, map[string]int{}}
	for seed := first; seed <= last; seed++ {
		c := generateCase(seed)
		v, _ := m.check(t, fmt.Sprint("seed ", seed), c)
		if v.emergency == unknown && !c.has("Match", "@", "ssh-*", "+ssh-rsa") {
			t.Errorf("seed %d: the emergency key is unknown, although sshd treats all clients alike\n%s", seed, c)
		}
	}
	t.Log(m.counts)

	// A model that decides little would pass all of the above.
	all := int(last - first + 1)
	for what, least := range map[string]int{
		"configurations":        all * 8 / 10,
		"emergency key counted": all / 10,
		"emergency key missing": all / 10,
		"people refused":        all / 20,
		"logins admitted":       all,
	} {
		if m.counts[what] < least {
			t.Errorf("%s: got %d, want at least %d", what, m.counts[what], least)
		}
	}
	if n := m.counts["configurations not covered"]; n > all/20 {
		t.Errorf("configurations not covered: got %d, want at most %d", n, all/20)
	}
}

// TestVerdictsAboutKnownConfigurations has the exact verdicts for configurations that are easy to misjudge.
// The clients are 127.0.0.1, 127.0.0.9 and 10.1.0.9.
func TestVerdictsAboutKnownConfigurations(t *testing.T) {
	machine := enterModelMachine(t)
	if machine == nil {
		return
	}

	var (
		opens   = verdicts{emergency: counted, isListed: true}
		depends = verdicts{emergency: unknown, isListed: true}
		closed  = verdicts{emergency: missing, isListed: true, isRefused: true, hasNoLogin: true}
		refused = verdicts{emergency: missing, isListed: true, isRefused: true}
		partial = verdicts{emergency: unknown, isListed: true, isPartial: true}
	)
	const no, yes, twoSteps = "PermitRootLogin no\n", "PermitRootLogin yes\n", "AuthenticationMethods publickey,password\n"
	longList := strings.Repeat("192.0.2.1,", 120) + "10.1.0.9"

	m := modelCheck{machine, map[string]int{}}
	for _, row := range []struct {
		config   string
		isLocked bool
		want     verdicts
		admitted int
	}{
		{twoSteps, false, closed, 0},
		{twoSteps + yes, false, opens, 3},
		{"AuthenticationMethods publickey,keyboard-interactive\nUsePAM yes\n", false, closed, 0},
		{"AuthenticationMethods publickey,keyboard-interactive password\nKbdInteractiveAuthentication no\n" + yes, false, closed, 0},
		{"Match Address *,!10.1.*\n" + no, false, depends, 1},
		{"Match Address *,!127.0.0.*\n" + no, false, depends, 2},
		{"Match Address *,!10.1.0.0/16\n" + no, false, depends, 1},
		{no + "Match Address 10.1.*\n" + yes, false, depends, 1},
		{"Match Address 127.0.0.0/8,!127.0.0.0/29\n" + no, false, depends, 2},
		{no + "Match Address 127.0.0.0/24,!127.0.0.1\n" + yes, false, depends, 1},
		{"AuthorizedKeysFile other\nMatch Address 10.0.0.0/8,!10.0.0.0/24\nAuthorizedKeysFile keys\n", false, depends, 1},
		{"Match Address 10.1.*,!10.0.0.0/8\n" + no, false, opens, 3},
		{"Match Host *.example.com\n" + no, false, opens, 3},
		{"UseDNS yes\nMatch Host *.example.com,!gw.*\n" + no, false, depends, 2},
		{"Match Group \"domain admins,ops\" Address 10.1.0.9\n" + no, false, depends, 2},
		{"Match Address " + longList + "\n" + no, false, depends, 2},
		{"AllowUsers alice\nMatch Address 10.0.0.0/8\nAllowUsers root@10.1.0.9\n", false, depends, 1},
		{"AllowUsers root@10.1.*\nDenyUsers *@10.0.0.0/8\n", false, refused, 0},
		{no + "Match Address 10.1/32,012.1.0.9\n" + yes, false, partial, 1},
		{"", true, refused, 0},
	} {
		c := modelCase{config: row.config, user: "root", isLocked: row.isLocked, keyType: ssh.KeyAlgoED25519, keyFile: "keys"}
		if !strings.HasPrefix(c.config, "AuthorizedKeysFile") {
			c.config = "AuthorizedKeysFile keys\n" + c.config
		}
		for _, client := range []string{"127.0.0.1", "127.0.0.9", "10.1.0.9"} {
			c.clients = append(c.clients, netip.MustParseAddr(client))
			c.ends = append(c.ends, netip.MustParseAddrPort("127.0.0.1:22"))
		}

		if got, admitted := m.check(t, "a known case", c); got != row.want || admitted != row.admitted {
			t.Errorf("%q: got %+v and %d logins, want %+v and %d", row.config, got, admitted, row.want, row.admitted)
		}
	}
}
