package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// maxAnswer limits the size of an answer, which may contain all jobs.
const maxAnswer = 256 << 20

// client calls RAPI on masterd's socket or over the network.
type client struct {
	at     paths.Layout
	http   http.Client
	base   string // scheme and host
	remote bool

	others   []string    // over the network: where all candidates are, this one included
	answered atomic.Bool // RAPI has answered this command
	working  func(what string) (stop func())
	heard    atomic.Pointer[time.Duration] // the age of the last answer if it was not confirmed, else nil
	locked   atomic.Pointer[string]        // voters that somebody must unlock, as far as such an answer says
}

func newClient(at paths.Layout) *client {
	c := &client{at: at, base: "http://masterd"}
	c.http.Transport = &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return paths.DialUnix(ctx, at.MasterdSock())
		},
		DisableCompression: true, MaxIdleConnsPerHost: 1,
	}
	return c
}

// get requests an object.
func (c *client) get(ctx context.Context, path string, out any) error {
	return c.call(ctx, http.MethodGet, path, nil, out)
}

// once makes a request once. If a later attempt may succeed, the error is a *later.
func (c *client) once(ctx context.Context, r *request) error {
	q, err := c.encode(ctx, r)
	if err != nil {
		return err
	}
	answer, err := c.http.Do(q)
	if err != nil {
		return c.unanswered(ctx, err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return &later{fmt.Errorf("read the master daemon's answer: %w", err), ifSilent, true}
	}
	if answer.StatusCode != http.StatusOK {
		return c.refused(ctx, answer.StatusCode, text)
	}
	c.answered.Store(true)
	c.noteAge(r, answer.Header)
	if r.out == nil {
		return nil
	}
	if err := json.Unmarshal(text, r.out); err != nil {
		return fmt.Errorf("read the master daemon's answer: %w", err)
	}
	return nil
}

func (c *client) encode(ctx context.Context, r *request) (*http.Request, error) {
	var body io.Reader
	if r.in != nil {
		text, err := json.Marshal(r.in)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		body = bytes.NewReader(text)
	}
	q, err := http.NewRequestWithContext(ctx, r.verb, c.base+r.path, body)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}
	if r.in != nil {
		q.Header.Set("Content-Type", "application/json")
	}
	q.Header.Set(rpc.RequestIDHeader, r.id)
	if r.repeated {
		q.Header.Set(wire.RepeatedHeader, "1")
	}
	if r.marked {
		q.Header.Set(wire.UnconfirmedHeader, "1")
	}
	return q, nil
}

// refused decodes an error response. If it says to try again, the result is a *later.
func (c *client) refused(ctx context.Context, status int, text []byte) error {
	var e wire.Error
	if json.Unmarshal(text, &e) != nil || e.Code != status {
		return cluster.Errorf(cluster.CodeUnavailable, "the master daemon answers with status %d", status)
	}
	if e.Reason == "" {
		e.Reason = cluster.CodeInternal
	}
	if e.Reason == cluster.CodeUnavailable || e.Reason == cluster.CodeNoMap || e.Reason == cluster.CodeNoQuorum {
		if err := c.needsUpgrade(ctx); err != nil {
			return err
		}
	}
	err := c.elsewhere(ctx, &cluster.Error{Code: e.Reason, Message: html.UnescapeString(e.Message), Hint: e.Hint, Node: e.Node})
	switch {
	case e.Reason != cluster.CodeUnavailable:
		return err
	case !c.remote && c.outside(ctx):
		return noCluster() // masterd is waiting, because this machine is in no cluster
	}
	return &later{err, ifNotNow, e.Unsure}
}

// outside reports whether noded says that this machine belongs to no cluster.
func (c *client) outside(ctx context.Context) bool {
	s, err := c.statusNow(ctx)
	return err == nil && inNone(s)
}

func inNone(s rpc.LocalStatusReply) bool { return s.State == "none" || s.State == "removed" }

// elsewhere returns Ganeti's error text if this node is not the master.
func (c *client) elsewhere(ctx context.Context, err error) error {
	var e *cluster.Error
	if !errors.As(err, &e) {
		return err
	}
	switch e.Code {
	case cluster.CodeNotMaster:
		if e.Node != "" {
			return notMaster(e.Node)
		}
		s, err := c.nodeStatus(ctx)
		switch {
		case err != nil:
			return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node. noded knows which node is, but does not answer").
				WithHint("systemctl start rolekey-noded")
		case s.Master != "" && s.Master == s.Name:
			return outOfOffice()
		}
		return notMaster(string(s.Master))
	case cluster.CodeNoMap:
		return noCluster()
	}
	return err
}

// unanswered finds out why masterd does not answer; perhaps it does not need to run here.
func (c *client) unanswered(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if c.remote {
		return c.unreached(cause)
	}
	if errors.Is(cause, os.ErrPermission) {
		return mustBeRoot()
	}
	if err := c.needsUpgrade(ctx); err != nil {
		return err
	}
	s, err := c.statusNow(ctx)
	switch {
	case err == nil && inNone(s):
		return noCluster()
	case err == nil && s.State == "member" && s.Role != "" && !isCandidate(s.Role): // without a role noded is starting
		return notMaster(string(s.Master))
	case err != nil && c.hasNoMap():
		return noCluster()
	}
	return &later{silent(err != nil), ifSilent, !neverSent(cause)}
}

// neverSent reports whether the request certainly reached no server.
func neverSent(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

func isCandidate(word string) bool {
	role, err := cluster.ParseRole(word)
	return err == nil && role.Candidate()
}

// hasNoMap reports whether the disk contains no map, which means that this machine never
// was in a cluster.
func (c *client) hasNoMap() bool {
	_, err := os.Lstat(c.at.CurrentMap())
	return errors.Is(err, os.ErrNotExist)
}

// noded is a client of the local node daemon.
func (c *client) noded() *rpc.LocalClient {
	return rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) {
		return c.dialLocal(ctx, c.at.NodedSock())
	}, 0, uint32(os.Geteuid()))
}

// nodeStatus asks noded for the state of this node. It waits while noded is starting,
// because noded does not know its role yet.
func (c *client) nodeStatus(ctx context.Context) (s rpc.LocalStatusReply, err error) {
	_ = patiently(ctx, func(bool) error {
		if s, err = c.statusNow(ctx); err == nil && s.State == "member" && s.Role == "" && s.Problem == "" {
			return &later{errSilent, ifSilent, false}
		}
		return nil
	})
	return s, err
}

func (c *client) statusNow(ctx context.Context) (rpc.LocalStatusReply, error) {
	node := c.noded()
	defer node.Close()
	var s rpc.LocalStatusReply
	err := node.Do(ctx, http.MethodGet, rpc.LocalStatus, nil, &s)
	return s, err
}

func notMaster(master string) error {
	if master == "" {
		return cluster.Errorf(cluster.CodeNotMaster, "This is not the master node, and it does not know the current master")
	}
	return cluster.Errorf(cluster.CodeNotMaster,
		"This is not the master node, please connect to node '%s' and rerun the command", master)
}

// outOfOffice is the error if the map still names this node as master, but it has lost
// its office.
func outOfOffice() error {
	return cluster.Errorf(cluster.CodeNoQuorum, "This node was the master, but does not hold that role now").
		WithHint("gnt-cluster getmaster prints the next one when a majority of the voters has elected it")
}

func noCluster() error {
	return cluster.Errorf(cluster.CodeNoMap, "Cluster not initialized or this machine is not part of a cluster").
		WithHint("gnt-cluster init NAME creates a cluster; noded join -, with the string that gnt-node add printed on the master, joins one")
}

func mustBeRoot() error {
	return &exitError{ExitFailed, "This command must be run as root."}
}
