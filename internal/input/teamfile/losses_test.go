package teamfile

import (
	"crypto/ed25519"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
)

// parseWithKeys parses a file in which K1 to K3 stand for lists' items with SSH keys.
func parseWithKeys(t *testing.T, text string) (*File, error) {
	t.Helper()
	for _, name := range []string{"K1", "K2", "K3"} {
		key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed([]byte(strings.Repeat(name, 16))).Public())
		if err != nil {
			t.Fatal(err)
		}
		text = strings.ReplaceAll(text, name, quoteText(strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))))
	}
	return Parse("team.toml", []byte(strings.ReplaceAll(text, "; ", "\n")))
}

func TestListLosses(t *testing.T) {
	nodes := []Node{
		{Name: "db1.test", Tags: []string{"db"}, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}},
		{Name: "db2.test", Tags: []string{"db"}},
		{Name: "closed.test", Tags: []string{"db"}}, // no scope opens it
	}
	const one, unchanged, removed, moves = "ssh_keys = [K1]; ", "unchanged", "removed", "moves"
	for _, c := range []struct{ present, file, want string }{
		{one, one, unchanged},
		{one, "ssh_keys = [K1, K2]", unchanged},
		{"ssh_keys = [K1, K2]", "ssh_keys = [K1, K3]", one},
		{one, "ssh_keys = [K2]", removed},
		{one + "until = 2030-01-01", one + "until = 2031-01-01", unchanged},
		{one + "until = 2030-01-01", one, unchanged},
		{one, one + "until = 2030-01-01", one + "until = 2030-01-01"},
		{one + "on = ['tag:db']", one, unchanged},
		{one + "on = ['tag:db']", one + "on = ['tag:web', 'tag:db']", unchanged},
		{one + "on = ['node:db1.test']", one + "on = ['tag:db']", unchanged},
		{one + "on = ['none']", one + "on = ['tag:db']", unchanged},
		{one + "on = ['removed-node:x.test', 'tag:db']", one + "on = ['tag:db']", unchanged},
		{one + "on = ['tag:db']", one + "on = ['node:db1', 'node:closed']", one + "on = ['node:db1.test']"},
		{one + "on = ['tag:db']", one + "on = ['tag:web']", one + "on = ['none']"},
		{one, one + "on = ['node:new', 'node:db2']", one + "on = ['node:db2.test']"},
		{one, one + "on = ['node:new']", one + "on = ['none']"},
		{one + "from = ['10.1.0.0/16']", one + "from = ['10.0.0.0/8']", unchanged},
		{one + "from = ['10.1.0.0/16']", one + "from = ['anywhere']", unchanged},
		{one + "from = ['node:db1.test']", one + "from = ['node:db1', 'node:new']", unchanged},
		{one + "from = ['10.0.0.0/8']", one + "from = ['10.1.0.0/16', '192.0.2.1']", one + "from = ['10.1.0.0/16']"},
		{one + "from = ['10.0.0.0/8']", one + "from = ['node:db1']", one + "from = ['10.0.0.1/32']"},
		{one, one + "from = ['node:db1', 'node:new']", one + "from = ['node:db1.test']"},
		{one + "from = ['10.0.0.0/8']", one + "from = ['192.0.2.1']", moves},
		{one, one + "from = ['node:new']", moves},
	} {
		parse := func(table string) *File {
			f, err := parseWithKeys(t, "[admin.bob]; "+table)
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
		bob := Member{Person: parse(c.present).People[0]}
		if slices.Contains(bob.On, "tag:db") {
			bob.OpenNodes = []cluster.Name{"db1.test", "db2.test"}
		}
		got, want := unchanged, c.want
		if losses := parse(c.file).ListLosses([]Member{bob}, nodes); len(losses) > 0 {
			switch l := losses[0]; {
			case l.After == nil:
				got = removed
			case l.MovesTo != nil && formatPerson(*l.After) == formatPerson(l.Before):
				got = moves
			default:
				got = formatPerson(*l.After)
			}
		}
		if strings.Contains(want, "=") {
			want = formatPerson(parse(want).People[0])
		}
		if got != want {
			t.Errorf("from %q to %q:\n%s\nwant:\n%s", c.present, c.file, got, want)
		}
	}
}

// TestLossesOfWrongFiles: an error hides whom a file removes only if it may hide a person.
func TestLossesOfWrongFiles(t *testing.T) {
	const alice, unknown = "[admin.alice]; ssh_keys = [K1]; ", "unknown"
	present, err := parseWithKeys(t, alice+"[admin.bob]; ssh_keys = [K2]")
	if err != nil {
		t.Fatal(err)
	}
	members := []Member{{Person: present.People[0]}, {Person: present.People[1]}}
	for text, want := range map[string]string{
		alice + "[admin.robert]; ssh_keys = [K2]":                  "",
		alice + "[admin.bob]; ssh_key = [K2]":                      "",
		alice + "[admin.bob]; ssh_keys = ['broken']":               "",
		alice + "until = 'soon'":                                   "bob",
		alice + "[admin.carol]; ssh_keys = ['broken']":             "bob",
		alice + "# -----BEGIN OPENSSH PRIVATE KEY-----":            "bob",
		"title = 'team'; " + alice:                                 "bob",
		alice + "[admins.bob]; ssh_keys = [K2]":                    unknown,
		alice + "[admin.bob.k]; ssh_keys = [K2]":                   unknown,
		alice + "[[admin.bob]]; ssh_keys = [K2]":                   unknown,
		"ssh_keys = [K2]; " + alice:                                unknown,
		"[admin]; ssh_keys = [K2]; [admin.alice]; ssh_keys = [K1]": unknown,
		alice + "[admin.bob":                                       unknown,
		"# nobody":                                                 unknown,
	} {
		f, err := parseWithKeys(t, text)
		if partial, ok := errors.AsType[*PartialError](err); ok {
			f = partial.File
		}
		got := unknown
		if f != nil {
			got = ""
			for _, l := range f.ListLosses(members, nil) {
				got += l.Before.Name
			}
		}
		if got != want {
			t.Errorf("%q: %q, want %q (%v)", text, got, want, err)
		}
	}
}
