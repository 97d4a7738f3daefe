package grants_test

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/internal/grants"
)

func TestPlanMove(t *testing.T) {
	describe := func(text string) *grants.Config { // of server and client: the authority, and then also_trust
		out := "[authority.a]\n[authority.b]\n"
		for i, word := range strings.Fields(text) {
			out += fmt.Sprintf("[grant.%s]\nto = ['all']\nuse = ['%[1]s']\ncertificate = '%c'\n", []string{grants.UseServer, grants.UseClient}[i], word[0])
			if len(word) > 1 {
				out += fmt.Sprintf("also_trust = '%c'\n", word[1])
			}
		}
		return mustParse(t, out)
	}
	for _, c := range [][3]string{ // interrupted, separated, prepared
		{"a a", "b b", "[client server] [] []"},
		{"a a", "ba ba", "[client server] [] []"},
		{"a a", "b a", "[server] [client server] []"},
		{"a a", "ab ab", "[] [] []"},
		{"ab ab", "ba ba", "[] [] [client server]"},
		{"ab ab", "b b", "[client server] [] []"},
		{"ba ba", "b b", "[] [] [client server]"},
		{"ba ab", "b ab", "[] [client server] [client server]"},
	} {
		m := grants.PlanMove(describe(c[0]), describe(c[1]), func(*grants.Grant) bool { return true })
		if got := fmt.Sprint(m.Interrupted, m.Separated, m.Prepared); got != c[2] {
			t.Errorf("from %s to %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestCheckAndAlsoTrust(t *testing.T) {
	for lines, valid := range map[string]bool{
		"check = 'localhost:443'": true, "check = '{name}:443'": true, "check = '[::1]:443'": true, "also_trust = 'b'": true,
		"check = 'example.com:443'": false, "check = '443'": false, "check = '0.0.0.0:443'": false, "check = 'localhost:0'": false,
		"check = 'localhost:443'\nuse = ['client']": false, "also_trust = 'a'": false, "also_trust = 'c'": false,
	} {
		_, err := grants.Parse("f", "[authority.a]\n[authority.b]\n[grant.g]\nto = ['all']\ncertificate = 'a'\n"+lines)
		if (err == nil) != valid || err != nil && !strings.HasPrefix(err.Error(), "f:6: ") {
			t.Errorf("%s: %v", lines, err)
		}
	}
}
