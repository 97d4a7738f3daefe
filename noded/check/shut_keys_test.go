package check

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// TestShutKeys: a key is shut out if none of its lines accepts it.
func TestShutKeys(t *testing.T) {
	now := time.Date(2030, 1, 2, 3, 0, 0, 0, time.UTC)
	_, key := newKey(t)
	_, other := newKey(t)
	public, err := sshkeys.ParseKey(key)
	if err != nil {
		t.Fatal(err)
	}
	line := func(options string) string {
		return options + " " + strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public))) + " mine\n"
	}
	a := sshkeys.Authorized{
		Node: cluster.NodeID{1}, Keys: []cluster.SSHKey{key, other},
		From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("2001:db8::1/128")},
	}
	const both = `from="192.0.2.1,2001:db8::1"`
	for text, want := range map[string]string{
		"":                          "",
		strings.TrimSpace(line("")): "",
		line(both):                  "",
		line(both + `,expiry-time="20300102040000Z"`):      "",
		line(both + `,expiry-time="20300102020000Z"`):      "192.0.2.1 expired, 2001:db8::1 expired",
		line(both + `,expiry-time="203001020200"`):         "", // in some zone that is still to come
		line(both + `,expiry-time="20300101"`):             "192.0.2.1 expired, 2001:db8::1 expired",
		line(`from="192.0.2.1"`):                           "2001:db8::1 from",
		line(`from="192.0.2.0/24,2001:db8::*"`):            "",
		line(`from="!192.0.2.1,*"`):                        "192.0.2.1 from",
		line(`from="192.0.2.9"`) + line(`from="*",no-pty`): "",
	} {
		var got []string
		for _, s := range ShutKeys([][]byte{[]byte(text)}, []sshkeys.Authorized{a}, now) {
			_, why, _ := strings.Cut(s.Why, "its line ")
			why = strings.TrimPrefix(strings.TrimPrefix(why, "has "), "says ")
			got = append(got, s.Address.String()+" "+why[:strings.IndexAny(why, " =")])
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
