package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// The test program is also the relay that the fake ssh starts.
func init() {
	if len(os.Args) > 1 && os.Args[1] == RelayCommand {
		os.Exit(Relay(os.Args[2:]))
	}
}

// site is a workstation and three nodes. node1 and node2 are candidates with one state, and a fake
// ssh runs commands on the nodes after a noisy login.
type site struct {
	*machine
	dir      string
	nodes    map[int]*machine
	cluster  cluster.UUID
	master   atomic.Int32                                                        // 0: an election
	writes   atomic.Int32                                                        // that have arrived
	override func(n int32, w http.ResponseWriter, r *http.Request) (served bool) // of the nth write
	searches atomic.Int32                                                        // how often node1 was asked whether it is the master
	electAt  atomic.Int32                                                        // the search at which node2 becomes the master; 0: none
}

// noMajority is the master of a site that has had none for ten minutes.
const noMajority = -1

func newSite(t *testing.T) *site {
	s := &site{machine: newMachine(t), dir: t.TempDir(), nodes: map[int]*machine{}, cluster: cluster.NewUUID()}
	s.b = rapitest.New(t, 3)
	s.ends(succeeds(`[]`))
	s.master.Store(1)
	for i := 1; i <= 3; i++ {
		s.serveNode(i)
	}
	self, err := os.Executable()
	s.check(err)
	s.writeProgram("rolekey", `exec `+safetext.QuoteWordAlways(self)+` "$@"`)
	s.writeProgram("ssh", `cd `+s.dir+`
if [ "$1" = -G ]; then for host; do :; done; cat "$host.config" || cat config; exit; fi
echo "$*" >>seen
while [ "$1" != -- ]; do export ACCOUNT="$1"; shift; done
test -e "$2" || { echo "ssh: connect to host $2 port 22: No route to host" >&2; exit 255; }
test -e "$2/login" && . "./$2/login"
printf 'Welcome\nno newline'; ROLEKEY_ROOT=$(readlink "$2") exec sh -c "$3"`)
	t.Setenv("PATH", s.dir+":"+os.Getenv("PATH"))
	return s
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) writeProgram(name, text string) {
	s.check(os.WriteFile(filepath.Join(s.dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o755))
}

// replaceLogin has a script run when somebody logs in to a node.
func (s *site) replaceLogin(node int, script string) {
	s.writeProgram(string(statetest.Name(node))+"/login", script)
}

func (s *site) readLogins() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "seen")) // missing: there was none
	return string(text)
}

func (s *site) countJobs() int {
	st, err := s.b.State()
	s.check(err)
	return len(st.Jobs)
}

func (s *site) serveNode(i int) {
	m, role := newMachine(s.t), map[bool]string{true: "master-candidate", false: "regular"}[i < 3]
	s.nodes[i] = m
	s.check(os.Symlink(m.at.Root, filepath.Join(s.dir, string(statetest.Name(i)))))
	noded := http.NewServeMux()
	noded.HandleFunc(rpc.LocalStatus, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(rpc.LocalStatusReply{
			State: "member", Cluster: s.cluster, Node: statetest.ID(i), Name: statetest.Name(i), Role: role, Master: statetest.Name(max(1, int(s.master.Load()))),
		})
	})
	noded.HandleFunc(rpc.LocalView, s.serveView)
	noded.HandleFunc(rpc.LocalSSH, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(rpc.SSHWay{Name: statetest.Name(max(1, int(s.master.Load())))})
	})
	rapitest.ServeUnix(s.t, m.at.NodedSock(), noded)
	api := rapi.New(s.b, s.b.Now)
	rapitest.ServeUnix(s.t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.MinLevelHeader, strconv.Itoa(cluster.MinFeatureLevel))
		if i == 1 && r.URL.Path == "/2/info" && s.searches.Add(1) == s.electAt.Load() {
			s.master.Store(2)
		}
		switch inOffice := int(s.master.Load()) == i; {
		case s.master.Load() == noMajority && r.Header.Get(wire.UnconfirmedHeader) != "":
			w.Header().Set(wire.UnconfirmedHeader, "600")
		case s.master.Load() == noMajority:
			refuse(w, wire.Error{Reason: cluster.CodeNoQuorum, Message: "two voters are down", Hint: "start them"})
		case r.URL.Path == "/2/info":
			fmt.Fprintf(w, `{"master":%q,"rolekey":{"ready":%t,"feature_level":%d,"candidates":["node1.lab.test","node2.lab.test"]}}`, statetest.Name(i), inOffice, cluster.MinFeatureLevel)
		case r.Method == http.MethodGet:
			api.ServeHTTP(w, r)
		case !inOffice:
			s.t.Errorf("node%d is not the master, and gets %s %s", i, r.Method, r.URL)
		default:
			if n := s.writes.Add(1); s.override == nil || !s.override(n, w, r) {
				api.ServeHTTP(w, r)
			}
		}
	}))
}

func refuse(w http.ResponseWriter, e wire.Error) {
	e.Code = e.Reason.HTTPStatus()
	w.WriteHeader(e.Code)
	_ = json.NewEncoder(w).Encode(e)
}

var (
	jobArgs   = []string{"modify", "-D", "yes", "node3", "--via", "node1.lab.test"}
	noJobArgs = []string{"add", "node7.lab.test", "--via", "node1.lab.test"}
)
