package cli

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/rpc"
)

// newSiteWithSudo returns a site where deploy has sudo, alice needs a password, and toor has UID 0.
func newSiteWithSudo(t *testing.T) *site {
	s := newSite(t)
	s.writeProgram("id", `case $ACCOUNT in root | toor) echo 0 ;; *) echo 1000 ;; esac`)
	s.writeProgram("sudo", `echo "-l sudo --" >>seen
[ "$ACCOUNT $1" = "deploy -n" ] || { echo "sudo: a password is required" >&2; exit 1; }
shift; exec "$@"`)
	return s
}

func (s *site) serveView(w http.ResponseWriter, _ *http.Request) {
	st, err := s.b.State()
	s.check(err)
	roster, err := candmaptest.BuildRoster(st.Roster().Nodes(), &candmap.Settings{Name: st.Cluster.Name})
	s.check(err)
	head := *st.HeadMap()
	head.Roster = roster.Hash()
	view := rpc.LocalViewReply{Cluster: s.cluster, Docs: roster.DocList()}
	view.Map.Payload, err = head.Encode()
	s.check(err)
	_ = json.NewEncoder(w).Encode(view)
}

func TestViaChoosesTheAccount(t *testing.T) {
	const refuseRoot = `[ $ACCOUNT != root ] || { echo 'Permission denied (publickey).' >&2; exit 255; }`
	for name, c := range map[string]struct{ given, ofHost, ofAll, login, want string }{
		"given":                 {given: "deploy@", ofHost: "alice", want: "deploy sudo deploy sudo"},
		"given with UID 0":      {given: "toor@", want: "toor toor"},
		"of the host":           {ofHost: "deploy", ofAll: "alice", want: "deploy sudo deploy sudo"},
		"of the host, no sudo":  {ofHost: "alice", want: "alice sudo root root"},
		"of all hosts":          {ofHost: "alice", ofAll: "alice", want: "root root"},
		"of all hosts, no root": {ofHost: "deploy", ofAll: "deploy", login: refuseRoot, want: "root deploy sudo deploy sudo"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSiteWithSudo(t)
			s.writeProgram("node3.lab.test.config", "user "+c.ofHost)
			s.writeProgram("config", "user "+c.ofAll)
			s.replaceLogin(3, c.login)
			s.want(Node, "modify", "-D", "yes", "node3", "--via", c.given+"node3.lab.test")
			var got []string
			for _, m := range regexp.MustCompile(`-l (\w+) --`).FindAllStringSubmatch(s.readLogins(), -1) {
				got = append(got, m[1])
			}
			if strings.Join(got, " ") != c.want {
				t.Errorf("got %q, want %s", got, c.want)
			}
		})
	}
}

func TestViaExplainsThatSudoWantsAPassword(t *testing.T) {
	s := newSiteWithSudo(t)
	s.fail(ExitFailed, "a password is required\nhint: --via cannot give sudo a password", Node, "list", "--via", "alice@node1.lab.test")
}

func TestSSHConfigWithoutTheMaster(t *testing.T) {
	s := newSiteWithSudo(t)
	args := []string{"ssh-config", "--jump", "node3", "--via", "deploy@node3.lab.test"}
	want := s.run(Cluster, args...).out
	if strings.Count(want, "User deploy\n") != 3 {
		t.Errorf("the master answers:\n%s", want)
	}
	s.replaceLogin(1, `echo 'Host key verification failed.' >&2; exit 255`)
	if r := s.run(Cluster, args...); r.code != ExitOK || r.out != want || !strings.Contains(r.err, "what node3.lab.test knows") {
		t.Errorf("node3 answers: %+v", r)
	}
	s.replaceLogin(3, `case $3 in *--hosts) echo usage >&2; exit 1; esac`)
	s.fail(ExitFailed, "Host key verification failed", Cluster, args...)
}
