package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// maxAnswer limits the size of a response body. It is large because a response may list all jobs.
const maxAnswer = 256 << 20

// Client calls RAPI by one of three routes, which its constructor determines:
//
//   - [New]: masterd's socket on this machine.
//   - [NewRemote]: HTTPS to a master candidate. The field remote is set.
//   - [NewTunneled]: masterd's socket on the master, through a [Tunnel]. The field tunnel is set.
//
// A client can follow the master, that is, look for the new master after an election. A tunneled client
// always does so. A remote client does so after a call of [Client.FollowMaster].
//
// No lock guards the field candidates. A remote client sets it when it submits a job, starts a failover
// or locates the master, so such calls must not run concurrently.
type Client struct {
	// Layout locates the sockets and files of this machine.
	Layout paths.Layout
	// ShowWait, if not nil, tells the user what the client is waiting for. It is called before a
	// request, and the returned stop function is called afterwards.
	ShowWait func(what string) (stop func())
	// AsGanetiSync marks all requests with wire.GanetiSyncHeader.
	AsGanetiSync bool
	// Reason says why the user makes the changes. The master puts it into jobs and the audit log.
	Reason string

	http     http.Client
	baseMu   sync.Mutex  // guards base
	base     string      // scheme and host of the next request
	follows  bool        // requests go to the current master
	answered atomic.Bool // at least one request has succeeded
	// unconfirmed is set after a response that may be outdated, because the server could not confirm
	// its state with a majority of the voters.
	unconfirmed atomic.Pointer[Unconfirmed]
	// facts describes the server that has answered last. It is nil if the next request may reach another.
	facts atomic.Pointer[serverFacts]

	// The following fields are used only by a client created with NewRemote.
	remote     bool
	server     Server
	hasCA      bool        // servers are verified with the user's CA, not the system's; FollowMaster requires this
	listed     []string    // URLs that the user has given
	candidates []string    // URLs of the candidates; nil until discoverCandidates has run
	located    atomic.Bool // base is known to be the master's URL; reset after a retryable error

	// The following fields are used only by a client created with NewTunneled.
	tunnel Tunnel
	here   *Client     // client of the local daemons; nil unless this machine is in the same cluster
	cutOff atomic.Bool // the tunnel has failed, so reads try the local masterd first
}

// IsRemote reports whether the client works over the network.
func (c *Client) IsRemote() bool { return c.remote }

// URL returns the scheme and host to which the next call goes.
func (c *Client) URL() string {
	c.baseMu.Lock()
	defer c.baseMu.Unlock()
	return c.base
}

// SetURL directs the following calls of a remote client to another candidate.
func (c *Client) SetURL(url string) {
	c.baseMu.Lock()
	defer c.baseMu.Unlock()
	c.base = url
}

// New returns a client of RAPI on masterd's socket.
func New(at paths.Layout) *Client {
	c := &Client{Layout: at, base: "http://masterd"}
	c.http.Transport = c.newSocketTransport()
	return c
}

func (c *Client) newSocketTransport() *http.Transport {
	return &http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return c.dialMasterd(ctx) },
		DisableCompression:  true,
		MaxIdleConnsPerHost: 1,
	}
}

// Get sends a GET request for path and decodes the response into out.
func (c *Client) Get(ctx context.Context, path string, out any) error {
	return c.Call(ctx, http.MethodGet, path, nil, out)
}

// GetOnce is like Get, but does not retry.
func (c *Client) GetOnce(ctx context.Context, path string, out any) error {
	r := Request{Method: http.MethodGet, Path: path, Out: out, ID: rpc.NewRequestID(), allowUnconfirmed: !c.remote, checksAnswer: true}
	return c.CallOnce(ctx, &r)
}

// Disconnect closes the idle connections. A tunneled client then has to find the master again for its
// next request.
func (c *Client) Disconnect() {
	c.facts.Store(nil)
	c.http.CloseIdleConnections()
}

// CallOnce makes a request once. If a later attempt may succeed, the error is retryable.
func (c *Client) CallOnce(ctx context.Context, r *Request) error {
	if c.follows {
		return c.sendToMaster(ctx, r)
	}
	return c.sendToAny(ctx, r)
}

// send makes a request once, to the server that the client is connected with. It sends no change to a
// server that is too old, and does not accept the answer of such a server if r.checksAnswer is set.
func (c *Client) send(ctx context.Context, r *Request) error {
	server := cmp.Or(r.server, c.URL())
	isRead := r.Method == http.MethodGet
	if !isRead && r.Path != failoverPath {
		if err := c.checkChange(ctx, server, r); err != nil {
			return err
		}
	}

	err := c.exchange(ctx, r)
	code := cluster.CodeOf(err)
	mayBeOldAnswer := err == nil || code == cluster.CodeNotFound || code == cluster.CodeBadFormat
	if isRead && r.checksAnswer && r.Path != "/2/info" && mayBeOldAnswer {
		return cmp.Or(c.checkAnswer(ctx, server, r), err)
	}
	return err
}

// exchange sends r and decodes the response.
func (c *Client) exchange(ctx context.Context, r *Request) error {
	var connected atomic.Bool
	watched, stop := watchConnecting(ctx, r, &connected)
	defer stop()

	server := cmp.Or(r.server, c.URL())
	q, err := c.encodeRequest(watched, server, r)
	if err != nil {
		return err
	}

	answer, err := c.http.Do(q)
	if err != nil {
		c.facts.Store(nil)
	}
	if err != nil && c.remote && ctx.Err() == nil {
		wasSent := connected.Load()
		return &unreachableError{c.explainUnreachable(server, err, wasSent), wasSent}
	}
	if err != nil {
		return c.ExplainSilence(ctx, err)
	}
	defer answer.Body.Close()
	c.recordServer(server, answer.Header)

	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		err = fmt.Errorf("read the master daemon's answer: %w", err)
		return &retryableError{error: err, within: SilenceLimit, unsure: true}
	}
	if answer.StatusCode != http.StatusOK {
		return c.decodeRefusal(ctx, answer.StatusCode, text)
	}

	c.answered.Store(true)
	if !r.isProbe {
		c.recordAge(r, answer.Header)
	}

	if r.Out == nil {
		return nil
	}
	if err := json.Unmarshal(text, r.Out); err != nil {
		return fmt.Errorf("read the master daemon's answer: %w", err)
	}
	return nil
}

func (c *Client) encodeRequest(ctx context.Context, server string, r *Request) (*http.Request, error) {
	var body io.Reader
	if r.In != nil {
		text, err := json.Marshal(r.In)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
		body = bytes.NewReader(text)
	}

	path := r.Path
	if r.Method != http.MethodGet {
		path = c.AddReason(path)
	}
	q, err := http.NewRequestWithContext(ctx, r.Method, server+path, body)
	if err != nil {
		return nil, fmt.Errorf("make request: %w", err)
	}

	if r.In != nil {
		q.Header.Set("Content-Type", "application/json")
	}
	q.Header.Set(rpc.RequestIDHeader, r.ID)
	if !c.remote {
		rpc.AddSessionKey(q)
	}
	if c.AsGanetiSync {
		q.Header.Set(wire.GanetiSyncHeader, "1")
	}
	if r.repeated {
		q.Header.Set(wire.RepeatedHeader, "1")
	}
	if r.allowUnconfirmed {
		q.Header.Set(wire.UnconfirmedHeader, "1")
	}

	return q, nil
}

// AddReason returns path with Reason in its query, unless Reason is empty. A master of the previous release accepts
// and ignores that parameter.
func (c *Client) AddReason(path string) string {
	if c.Reason == "" {
		return path
	}

	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return path + separator + wire.ReasonParameter + "=" + url.QueryEscape(wire.CutReason(c.Reason))
}

// Request is one call of RAPI, which may take several attempts.
type Request struct {
	Method, Path string

	// In is the request body, and Out receives the response body; both may be nil. An Out of type
	// *int64 marks the submission of a job, and receives the job's ID.
	In, Out any

	// ID is the same in all attempts, so that the master can recognize a repeated request.
	ID string

	server   string // URL to use instead of the client's current one; may be empty
	maySkip  bool   // give up if the server cannot be connected to within SkipLimit
	repeated bool   // an earlier attempt may have been executed
	isProbe  bool   // the request serves only to find out the server's release
	// checksAnswer makes a read fail if the server is too old.
	checksAnswer bool
	// allowUnconfirmed lets the server answer from its local state if a majority of the voters is
	// unreachable.
	allowUnconfirmed bool
}

// submitsJob reports whether the request creates a job. The response is then the job's ID.
func (r *Request) submitsJob() bool { _, ok := r.Out.(*int64); return ok }

// isExecutedAtMostOnce reports whether the request can be repeated without making a change twice. This
// holds for a GET, which changes nothing. It also holds for the submission of a job, because the master
// answers a repeated submission with the existing job.
func (r *Request) isExecutedAtMostOnce() bool { return r.submitsJob() || r.Method == http.MethodGet }

// mayRepeat reports whether a request whose answer was lost may be sent again. A PUT is idempotent and
// normally may. But a client that switches to the new master after an election, or to another of the
// user's URLs, must not repeat a PUT, because that could undo a change made in the meantime.
func (c *Client) mayRepeat(r *Request) bool {
	isSafePut := r.Method == http.MethodPut && !c.follows && len(c.listed) <= 1
	return r.isExecutedAtMostOnce() || isSafePut
}
