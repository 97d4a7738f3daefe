package sshkeys

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

// parseWithMatch returns the configuration of an sshd that prints the given settings, and has Match lines
// with the given conditions.
func parseWithMatch(settings string, conditions ...string) Config {
	var log string
	for _, text := range conditions {
		log += "debug3: checking syntax for 'Match " + text + "' on line 1\n"
	}
	c := ParseConfig(settings)
	c.readLog(log, nil)
	return c
}

func sampleAnyLogin(c Config) ([]Sample, error) {
	scope := Scope{User: "root", Endpoints: []netip.AddrPort{netip.MustParseAddrPort("[::]:22")}}
	return c.SampleLogins(scope, func(Login) (Config, error) { return c, nil })
}

// drawAddress draws an address with many zeros, so that IPv6 addresses are shortened in all ways.
func drawAddress(t *rapid.T) netip.Addr {
	size := rapid.SampledFrom([]int{4, 16}).Draw(t, "size")
	bytes := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 0, 0, 1, 10, 16, 101}), size, size).Draw(t, "address")
	bytes[size-1] |= 1
	a, _ := netip.AddrFromSlice(bytes)
	return a
}

// TestEveryClientHasASample derives patterns from a client, and looks for a sample that is alike.
func TestEveryClientHasASample(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		client := Login{From: drawAddress(t), To: netip.IPv6Loopback(), Host: rapid.SampledFrom([]string{"", "db-1.example.com"}).Draw(t, "name")}

		var conditions []string
		for range rapid.IntRange(1, 3).Draw(t, "conditions") {
			on, text := "Address ", client.From.String()
			if rapid.Bool().Draw(t, "isHost") {
				on, text = "Host ", client.withDefaults().Host
			}

			from := rapid.IntRange(0, len(text)-1).Draw(t, "from")
			to := rapid.IntRange(from+1, len(text)).Draw(t, "to")
			network := netip.PrefixFrom(client.From, rapid.IntRange(0, client.From.BitLen()).Draw(t, "bits")).Masked()
			patterns := []string{text[:from] + "*" + text[to:], text[:from] + "?" + text[from+1:], text[:to] + "?*", network.String()}
			conditions = append(conditions, on+rapid.SampledFrom(patterns).Draw(t, "pattern"))
		}

		c := parseWithMatch("usedns yes\n", conditions...)
		samples, err := sampleAnyLogin(c)
		if err != nil || !slices.ContainsFunc(samples, func(s Sample) bool { return c.Alike(s.Login) == c.Alike(client) }) {
			t.Fatalf("%q: none of %d samples is like %+v; error %v", conditions, len(samples), client, err)
		}
	})
}

func TestSamplesAreFewOrSayThatTheyAreIncomplete(t *testing.T) {
	var hosts, blocks []string
	for i := range 200 {
		hosts = append(hosts, fmt.Sprintf("10.0.%d.7", i))
	}
	for i := range 4 {
		blocks = append(blocks, fmt.Sprintf("Address *%d*", i+1), fmt.Sprintf("LocalAddress *.%d*", i+1), fmt.Sprintf("Address %d.*", i+5))
	}
	dropIn := "User root Address *,!" + excludedAddr

	const incomplete = -1
	for _, c := range []struct {
		conditions []string
		want       int
	}{
		{nil, 1},
		{[]string{dropIn}, 1},
		{[]string{"Address 0.0.0.0/0,::/0"}, 1},
		{[]string{"User git # Address 10.0.0.0/8"}, 1},
		{[]string{"Address " + strings.Join(hosts, ",")}, 2},
		{[]string{"Address=10.1.*", "Address 10.0.0.0/8"}, 3},
		{[]string{"Address 2001:db8::*", "Address 2001:db8::/32", "LocalAddress fd*"}, 6},
		{[]string{"RDomain blue"}, incomplete},
		{[]string{"Address 10.0/16"}, incomplete},
		{[]string{"LocalAddress fe80::1%eth0"}, incomplete},
		{[]string{"Address *1????????????????"}, incomplete},
		{blocks, incomplete},
	} {
		samples, err := sampleAnyLogin(parseWithMatch("", c.conditions...))
		got := len(samples)
		if errors.Is(err, ErrNotCovered) {
			got = incomplete
		}
		if got != c.want {
			t.Errorf("%.80q: got %d samples and %v, want %d", c.conditions, len(samples), err, c.want)
		}
	}
}

// TestMatchLineThatIsKnownOnlyInPart: sshd has cut the line in its log, and no file has it.
func TestMatchLineThatIsKnownOnlyInPart(t *testing.T) {
	var c Config
	c.readLog("debug3: checking syntax for 'Match Address 192.0.2.1,192.0\n", nil)
	if _, err := sampleAnyLogin(c); !errors.Is(err, ErrNotCovered) {
		t.Errorf("got %v, want ErrNotCovered", err)
	}
}

// TestLockCountsUnlessSSHDUsesPAM: an sshd that was built without PAM does not report UsePAM.
func TestLockCountsUnlessSSHDUsesPAM(t *testing.T) {
	for settings, want := range map[string]int{"usepam no\n": 1, "port 22\n": 1, "usepam yes\n": 0, "": 0} {
		if got := ParseConfig(settings).JudgePerson(Account{Name: "root"}, Visitor{Locked: true}); len(got) != want {
			t.Errorf("%q: got the refusals %q, want %d", settings, got, want)
		}
	}
}
