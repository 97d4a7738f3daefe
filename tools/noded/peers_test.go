package noded

import (
	"strings"
	"testing"

	"rolekey/tools/console"
)

func TestPeers(t *testing.T) {
	root := startDaemon(t)
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"in no cluster": {[]string{"node2.example.com=192.0.2.12,2001:db8::12"}, console.ExitNoCluster, "in no cluster"},
		"list":          {nil, console.ExitNoCluster, "in no cluster"},
		"no address":    {[]string{"node2.example.com"}, console.ExitFailed, "want NODE=ADDRESS"},
		"a name":        {[]string{"node2.example.com=node2"}, console.ExitFailed, "peers: "},
	} {
		r := runWith(t, "", append(append([]string{"peers"}, c.args...), "--root", root)...)
		if r.code != c.code || !strings.Contains(r.err, c.want) || r.out != "" {
			t.Errorf("%s: %+v, want %d and %q", name, r, c.code, c.want)
		}
	}
}
