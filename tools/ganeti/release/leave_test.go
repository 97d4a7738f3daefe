package release

import (
	"slices"
	"strings"
	"testing"

	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func TestLeaveNamesTheNodesThatKeepAdministratorsKeys(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		w := newAdoptedWorld(t)
		leave := w.Rolekey
		w.Rolekey = func(m *ganetitest.Machine, input []byte, args []string) ganeti.Result {
			result := leave(m, input, args)
			if keeps && m == w.Machine(node4) && slices.Contains(args, "--json") {
				result.Stdout = `{"left":true,"no_own_key":true,"kept":[{"name":"alice"}]}`
			}
			return result
		}

		w.finish(Options{Leave: true})
		if got := w.printed.String(); strings.Contains(got, "stay until they expire on node4.example.com, because") != keeps {
			t.Errorf("node4 keeps keys: %t; got\n%s", keeps, got)
		}
	}
}
