package client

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
)

const (
	// greetingPrefix starts the line with which "rolekey dial-stdio" identifies its node. Any earlier
	// lines come from the SSH login, for example from shell startup files, and are ignored.
	greetingPrefix = "rolekey-dial-stdio/1 "
	// maxGreeting is the maximum number of bytes that readGreeting reads. It allows for the output of
	// the login and for a list of all nodes' host keys.
	maxGreeting = 16 << 20
)

// greeting is the first message that "rolekey dial-stdio" sends after an SSH login. It identifies the
// node, its cluster and the master. The node names in it are validated when the JSON is decoded.
type greeting struct {
	Cluster cluster.UUID   `json:"cluster"`
	Node    cluster.NodeID `json:"node"`
	Name    cluster.Name   `json:"name,omitempty"`
	Master  cluster.Name   `json:"master,omitempty"` // the master, according to the node's verified map
	Address netip.Addr     `json:"master_address,omitzero"`

	// Candidates lists the master candidates. It is set only if this node is one of them.
	Candidates []cluster.Name `json:"candidates,omitempty"`

	// IsMaster is true if the caller should send its API requests to this node. Normally that means
	// that this node is the working master: it is the raft leader, and the candidate map lists it as
	// the master.
	//
	// There is one other case. Problems with the voters' clocks or disks can leave the cluster without
	// a master. A candidate then sets IsMaster too, so that it can answer the requests with an error
	// that explains the problem (see isElectionUseless).
	IsMaster bool `json:"in_office"`

	// Problem is the error that prevented the node from filling in the greeting, if any.
	Problem string `json:"problem,omitempty"`

	// SessionKey is the fingerprint of the SSH key used for this login.
	SessionKey string `json:"session_key,omitempty"`

	// Hosts holds the SSH addresses and host keys of all nodes, if the caller asked for them with
	// --hosts.
	Hosts *wire.SSHHosts `json:"hosts,omitempty"`

	// Vacancy explains why this candidate has no master.
	Vacancy *vacancy `json:"vacancy,omitempty"`

	// BesideGaneti is true if the cluster has adopted a Ganeti cluster.
	BesideGaneti bool `json:"beside_ganeti,omitempty"`

	isCandidate bool // the node's verified map lists it as a master candidate
}

// inspectNode queries the local noded and masterd for this node's identity and the current master, and
// returns the result as a greeting.
func inspectNode(ctx context.Context, here *Client) (greeting, error) {
	s, err := here.FetchNodeStatus(ctx)
	switch {
	case err != nil:
		return greeting{}, err
	case IsInNoCluster(s):
		return greeting{}, NoClusterError()
	}
	g := greeting{Cluster: s.Cluster, Node: s.Node, Name: s.Name, Master: s.Master, Address: s.MasterAddress, isCandidate: IsCandidate(s.Role)}
	if !g.isCandidate {
		return g, nil
	}

	var info wire.Info
	ask := Request{Method: http.MethodGet, Path: "/2/info", Out: &info, ID: rpc.NewRequestID()}
	if err := here.CallOnce(ctx, &ask); err != nil {
		g.Vacancy = fetchVacancy(ctx, here, err)
		return g, nil
	}

	g.Candidates = info.Rolekey.Candidates
	g.BesideGaneti = info.Rolekey.Ganeti != ""
	g.IsMaster = info.Rolekey.Ready && s.Master == s.Name
	if !info.Rolekey.Ready {
		g.IsMaster = isElectionUseless(ctx, here)
	}
	return g, nil
}

// vacancy is a candidate's explanation of why it currently has no master.
type vacancy struct {
	Cause string        `json:"cause"`
	Hint  string        `json:"hint"`
	Age   time.Duration `json:"age"` // time since the last contact with a master, or 0 if unknown
}

// fetchVacancy returns why and for how long this node has had no master, given the error err from the
// local masterd. It returns nil unless err says that masterd cannot reach a majority.
func fetchVacancy(ctx context.Context, here *Client, err error) *vacancy {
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

// isElectionUseless reports whether the cluster has no master because of problems with the voters'
// clocks or disks. Waiting for an election would not help in that case, so requests are sent to this
// candidate, which rejects them with an error that explains the cause.
func isElectionUseless(ctx context.Context, here *Client) bool {
	ask := Request{Method: http.MethodGet, Path: "/2/status", ID: rpc.NewRequestID()}
	err := here.CallOnce(ctx, &ask)
	stall, isStalled := errors.AsType[*StallError](err)
	return IsCausedByClocks(err) || (isStalled && !stall.HasMaster)
}

func writeGreeting(w io.Writer, g greeting) error {
	text, err := json.Marshal(g)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", greetingPrefix, text)
	}
	return err
}

// readGreeting reads the line with which the remote node identifies itself, skipping any earlier output
// of the SSH login. It returns io.EOF if there is no such line. Buffering loses no data, because the
// node sends nothing more until it gets a request.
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
