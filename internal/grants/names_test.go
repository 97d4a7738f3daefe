package grants_test

import (
	"strings"
	"testing"

	"rolekey/internal/grants"
)

func TestNames(t *testing.T) {
	long := strings.Repeat("a", 300)
	for _, c := range []struct {
		kind      string
		check     func(string) error
		good, bad []string
	}{
		{
			"name", grants.CheckName,
			[]string{"a", "postgres", "app-token", "web_1.2", "0", "_x"},
			[]string{"", ".", "..", "../x", "a..b", ".a", "-a", "a/b", "A", "a b", "a\n", "a\x00", "é", long},
		},
		{
			"group", grants.CheckGroup,
			[]string{"postgres", "ssl-cert", "_chrony", "Debian-exim"},
			[]string{"", "-x", "0", "1000", "a:b", "a b", "a,b", "a\n", "../a", ".", long},
		},
		{
			"unit", grants.CheckUnit,
			[]string{"nginx.service", "postgresql@15-main.service", `a\x2db.service`},
			[]string{
				"", "nginx", "nginx.socket", "--no-block.service", "-a.service", ".service", "a/b.service", "../a.service", "a b.service",
				"a.service\n", "a\n.service", "*.service", "a?.service", "[ab].service", "postgresql@.service", "$(a).service", long + ".service",
			},
		},
	} {
		for _, name := range c.good {
			if err := c.check(name); err != nil {
				t.Errorf("%s %q: %v", c.kind, name, err)
			}
		}
		for _, name := range c.bad {
			if c.check(name) == nil {
				t.Errorf("%s %q was accepted", c.kind, name)
			}
		}
	}
}

func TestSelectorHints(t *testing.T) {
	for wrong, want := range map[string]string{
		"db": "tag:db", "tags:db": "tag:db", "nodes:a.b": "node:a.b", "ALL": "all", "candidates": "role:candidate", "role:master": "role:candidate",
		"rolle:regular": "role:regular", "online": "tag:online",
	} {
		_, err := grants.Parse("f", "[grant.x]\nsecret = \"a\"\nto = [\""+wrong+"\"]")
		if err == nil || !strings.Contains(err.Error(), "did you mean "+want+"?") {
			t.Errorf("%s: %v, want a hint at %s", wrong, err, want)
		}
	}
}
