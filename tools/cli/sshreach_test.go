package cli

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/clitest"
)

// serveRoutes plays the noded of the candidate node2, which answers each request for a route with refusal.
func (m *machine) serveRoutes(refusal error) {
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalStatus, func(context.Context, *struct{}) (any, error) {
		return rpc.LocalStatusReply{State: "member", Name: "node2", Master: "node1", Role: cluster.RoleCandidate.String(), Fresh: true}, nil
	})
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalSSH, func(_ context.Context, r *rpc.SSHWayRequest) (any, error) {
		return rpc.SSHWay{Name: cluster.Name(r.Node)}, refusal
	})
	rapitest.ServeUnix(m.t, m.at.NodedSock(), mux)
}

// routeRefusals has the answer of a candidate's noded under each --ssh-reach.
var routeRefusals = map[string]error{
	"candidates": nil,
	"master":     cluster.Errorf(cluster.CodeNotMaster, "refused"),
	"none":       cluster.Errorf(cluster.CodeForbidden, "refused"),
}

func TestStatusAdvisesOnMasterOnlyWhereItWorks(t *testing.T) {
	for reach, refusal := range routeRefusals {
		m := master(t, 2)
		m.b.Fail(nil, cluster.Errorf(cluster.CodeNotMaster, "refused"))
		m.serveRoutes(refusal)
		r := m.run(Cluster, "status")
		if works := refusal == nil; strings.Contains(r.out, "--on-master") != works || strings.Contains(r.out, "on node1:\n    gnt-cluster status\n") == works {
			t.Errorf("with reach %s:\n%s", reach, r.out)
		}
	}
}

// The fake ssh fails for node3 only, as if root had a key of its own for the others.
func TestCommandAndCopyfileBlameTheReach(t *testing.T) {
	clitest.InstallFakeSSH(t)
	for reach, refusal := range routeRefusals {
		m := master(t, 3)
		m.serveRoutes(refusal)
		isBarred := refusal != nil
		for _, args := range [][]string{{"command", "-n", "node3", "true"}, {"copyfile", "-n", "node3", file(t, "text")}} {
			r := m.script(Cluster, args...)
			if all := r.out + r.err; r.code != ExitFailed || !strings.Contains(all, "no route") ||
				strings.Contains(all, "root's own keys") != isBarred || strings.Contains(r.err, "from your workstation") != isBarred {
				t.Errorf("%s with reach %s: %+v", args[0], reach, r)
			}
		}
		if r := m.script(Cluster, "command", "-n", "node1", "exit 255"); strings.Contains(r.out+r.err, "ssh-reach") {
			t.Errorf("a command that has run with reach %s: %+v", reach, r)
		}
	}
}

func TestSSHDoesNotAdviseOnMaster(t *testing.T) {
	m := newMachine(t)
	m.serveRoutes(routeRefusals["master"])
	if r := m.run(Cluster, "ssh", "node3"); r.code != ExitNotMaster || strings.Contains(r.err, "--on-master") || !strings.Contains(r.err, "--ssh-reach") {
		t.Errorf("%+v", r)
	}
}
