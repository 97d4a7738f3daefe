package cli

import (
	"strings"
	"testing"

	"rolekey/tools/internal/cli/clitest"
)

// TestIgnoredOptionsAreRefused: no daemon runs, so each command is refused before it acts.
func TestIgnoredOptionsAreRefused(t *testing.T) {
	const twice, empty, stdin = "more than once", "empty value", "both read standard input"
	m := newMachine(t)
	for line, says := range map[string]string{
		"admin add a --ssh-key k --days 7":                         "use --until",
		"admin add a --ssh-key k --da=7":                           "use --until",
		"admin modify a --permission read --days 7":                "use --until",
		"admin add a --recipient k --recipient SECRET":             "one recipient key",
		"admin add a --rec k --recipient=SECRET":                   twice,
		"admin add a --csr c --csr d":                              twice,
		"admin add a --csr c --days 1 --days 900":                  twice,
		"admin add a --csr c --permission read --permission admin": twice,
		"admin modify a --until 1d --until never":                  twice,
		"admin modify a --csr=":                                    empty,
		"admin add a --ssh-key k --until=":                         empty,
		"admin add a --ssh-key k --from 192.0.2.1 --from=":         empty,
		"admin modify a --recipient=":                              empty,
		"admin modify a --remove-ssh-key=":                         empty,
		"admin add a --ssh-key - --csr -":                          stdin,
		"admin add a --ssh-key /dev/stdin --recipient @-":          stdin,
		"admin modify a --add-ssh-key - --add-ssh-key -":           stdin,
		"recover --recovery-key - --identity -":                    stdin,
		"unlock node1 --identity a --identity b":                   twice,
		"modify --autolock=yes --proof SECRET --proof b":           twice,
		"rapi-user passwd u --permission read --password-file=":    empty,
		"rapi-user add u --permission read --permission write":     twice,
		"renew-crypto --new-ssh-keys --node a --node b":            "for each node",
		"renew-crypto --all --rapi-certificate=":                   empty,
		"renew-crypto --abort --dry-run":                           "does not work with --abort",
		"restore f --maps a --maps b":                              twice,
		"remove-tags --from a --from b":                            twice,
	} {
		r := m.run(Cluster, strings.Fields(line)...)
		if r.code != ExitFailed || !strings.Contains(r.err, says) || strings.Contains(r.err, "SECRET") {
			t.Errorf("%s: %+v", line, r)
		}
	}
	m.fail(ExitFailed, twice, Node, "add", "node9", "--ttl", "1h", "--ttl", "7d")
}

// TestHarmlessRepetitionsWork: scripts put defaults before the options of their callers.
func TestHarmlessRepetitionsWork(t *testing.T) {
	m := peopleMaster(t)
	m.ends(succeeds(`[]`))
	file, _ := clitest.WriteKeyPair(t)
	m.want(Cluster, "admin", "add", "a", "--ssh-key", file+".pub", "--until", "7d", "--until=7d", "--from", "192.0.2.1", "--from", "192.0.2.2")
	m.want(Cluster, "modify", "--map-lease", "1m", "--map-lease", "2m")
	m.want(Node, "list", "-o", "name", "-o", "role", "--separator", "")
}
