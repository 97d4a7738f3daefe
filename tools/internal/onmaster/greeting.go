package onmaster

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
)

const (
	// greetingPrefix begins the line of the greeting. What precedes that line is the output of a login.
	greetingPrefix = "rolekey-dial-stdio/1 "
	maxGreeting    = 16 << 20 // bytes, with that output and the host keys of all nodes
)

// greeting is what a node says about itself. Its names are checked when they are decoded.
type greeting struct {
	Cluster    cluster.UUID   `json:"cluster"`
	Node       cluster.NodeID `json:"node"`
	Name       cluster.Name   `json:"name,omitempty"`
	Master     cluster.Name   `json:"master,omitempty"` // by the node's verified map
	Address    netip.Addr     `json:"master_address,omitzero"`
	Candidates []cluster.Name `json:"candidates,omitempty"`  // only candidates name them
	InOffice   bool           `json:"in_office"`             // the map names it as master, and it is the leader; or see isBlockedByClocks
	Problem    string         `json:"problem,omitempty"`     // why the node cannot tell any of this
	SessionKey string         `json:"session_key,omitempty"` // of this login; releases up to 0.4.0 do not name it
	Hosts      *wire.SSHHosts `json:"hosts,omitempty"`       // see Relay.ListsHosts
	Vacancy    *vacancy       `json:"vacancy,omitempty"`     // releases up to 0.6.0 do not report it

	isCandidate bool // by the node's verified map
}

// inspectNode asks the daemons of this machine for its greeting.
func inspectNode(ctx context.Context, here *apiclient.Client) (greeting, error) {
	s, err := here.FetchNodeStatus(ctx)
	switch {
	case err != nil:
		return greeting{}, err
	case apiclient.IsInNoCluster(s):
		return greeting{}, apiclient.NoClusterError()
	}
	g := greeting{Cluster: s.Cluster, Node: s.Node, Name: s.Name, Master: s.Master, Address: s.MasterAddress, isCandidate: apiclient.IsCandidate(s.Role)}
	if !g.isCandidate {
		return g, nil
	}

	var info wire.Info
	ask := apiclient.Request{Method: http.MethodGet, Path: "/2/info", Out: &info, ID: rpc.NewRequestID()}
	if err := here.CallOnce(ctx, &ask); err != nil {
		g.Vacancy = fetchVacancy(ctx, here, err)
		return g, nil
	}

	g.Candidates = info.Rolekey.Candidates
	g.InOffice = info.Rolekey.Ready && s.Master == s.Name
	if !info.Rolekey.Ready {
		g.InOffice = isElectionUseless(ctx, here)
	}
	return g, nil
}

// vacancy is a candidate's account of why it has no master.
type vacancy struct {
	Cause string        `json:"cause"`
	Hint  string        `json:"hint"`
	Age   time.Duration `json:"age"` // since it has heard from one; 0: not known
}

// fetchVacancy returns nil unless err says that this machine's masterd reaches no majority.
func fetchVacancy(ctx context.Context, here *apiclient.Client, err error) *vacancy {
	refusal, ok := errors.AsType[*cluster.Error](err)
	if !ok || refusal.Code != cluster.CodeNoQuorum {
		return nil
	}

	v := &vacancy{Cause: refusal.Message, Hint: refusal.Hint}
	if here.GetOnce(ctx, "/2/info", nil) == nil && here.GetUnconfirmed() != nil {
		v.Age = here.GetUnconfirmed().Age
	}
	return v
}

// isElectionUseless reports whether the voters' clocks or disks leave the cluster without a master. Then this
// candidate takes the requests, and refuses them with the cause, because no election would help.
func isElectionUseless(ctx context.Context, here *apiclient.Client) bool {
	ask := apiclient.Request{Method: http.MethodGet, Path: "/2/status", ID: rpc.NewRequestID()}
	err := here.CallOnce(ctx, &ask)
	stall, isStalled := errors.AsType[*apiclient.StallError](err)
	return apiclient.IsCausedByClocks(err) || (isStalled && !stall.HasMaster)
}

func writeGreeting(w io.Writer, g greeting) error {
	text, err := json.Marshal(g)
	if err == nil {
		_, err = fmt.Fprintf(w, "\n%s%s\n", greetingPrefix, text)
	}
	return err
}

// readGreeting skips the output of the login, and reads the greeting. A node prints nothing after it
// until it gets a request. The error is io.EOF if there is no greeting.
func readGreeting(r io.Reader) (g greeting, err error) {
	lines := bufio.NewReader(io.LimitReader(r, maxGreeting))
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return g, io.EOF
		}
		if text, ok := bytes.CutPrefix(line, []byte(greetingPrefix)); ok {
			err := json.Unmarshal(text, &g)
			return g, err
		}
	}
}
