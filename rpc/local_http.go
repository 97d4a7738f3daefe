package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
)

// Limits for the unix sockets. They are generous, because the callers are root or the daemon's own
// user, and a body may hold the whole roster.
const (
	localConns  = 256
	localBody   = 256 << 20
	localHeader = 10 * time.Second
	localIdle   = 2 * time.Minute
)

// HandleLocal registers h on m as the handler for a call on a unix socket. The request body, if there
// is one, is decoded into a T, and unknown fields are rejected. The result of h is sent as JSON; nil is
// sent as {}. Errors have the same form as over the network.
func HandleLocal[T any](m *http.ServeMux, verb, path string, h func(ctx context.Context, req *T) (any, error)) {
	m.HandleFunc(verb+" "+path, func(w http.ResponseWriter, r *http.Request) {
		ctx := beginLocalCall(w, r)

		var req T
		if r.ContentLength != 0 {
			if err := decodeBody(r, &req); err != nil {
				refuseLocal(w, r, err)
				return
			}
		}

		out, err := h(ctx, &req)
		if err != nil {
			refuseLocal(w, r, err)
			return
		}
		answerLocal(w, r, out)
	})
}

// beginLocalCall limits the size of r's body and gives r a request ID. It returns the context for the
// call's handler, which identifies the caller to the audit log.
func beginLocalCall(w http.ResponseWriter, r *http.Request) context.Context {
	r.Body = http.MaxBytesReader(w, r.Body, localBody)
	id := RequestID(r.Header)
	r.Header.Set(RequestIDHeader, id) // so that an error reply and the audit log use the same ID
	return audit.WithCaller(context.WithValue(r.Context(), localKey{}, r), LocalCaller(r, id))
}

type localKey struct{}

// LocalQuery returns a query parameter of the local call that ctx belongs to.
func LocalQuery(ctx context.Context, name string) string {
	r, ok := ctx.Value(localKey{}).(*http.Request)
	if !ok {
		return ""
	}
	return r.URL.Query().Get(name)
}

func answerLocal(w http.ResponseWriter, r *http.Request, out any) {
	text := emptyJSON
	if out != nil {
		var err error
		if text, err = json.Marshal(out); err != nil {
			refuseLocal(w, r, fmt.Errorf("encode answer: %w", err))
			return
		}
	}
	writeJSON(w, http.StatusOK, text)
}

// refuseLocal sends err as the reply to a call on a unix socket. It includes the full text of internal
// errors, because local callers are trusted.
func refuseLocal(w http.ResponseWriter, r *http.Request, err error) {
	body := refusalOf(err, true)
	if body.RequestID == "" {
		body.RequestID = RequestID(r.Header)
	}
	writeRefusal(w, body.Code.HTTPStatus(), body)
}

// ServeLocal serves h on the unix socket l. It accepts processes that, according to the kernel, run as
// root, as the daemon's own user or under one of the given user IDs. When ctx is done, the contexts of
// the calls in flight are cancelled. ServeLocal closes l, and returns after the last call has finished.
func ServeLocal(ctx context.Context, l net.Listener, h http.Handler, also ...uint32) error {
	allowed := append([]uint32{0, uint32(os.Geteuid())}, also...)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	calls := &callGate{next: h}
	server := &http.Server{
		Handler:           calls,
		ReadHeaderTimeout: localHeader,
		IdleTimeout:       localIdle,
		MaxHeaderBytes:    smallBody,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, uidKey{}, c.(*localConn).uid)
		},
	}

	served := make(chan error, 1)
	go func() { served <- server.Serve(&localListener{Listener: l, allowed: allowed}) }()

	var err error
	select {
	case err = <-served:
	case <-ctx.Done():
		err = server.Close()
		<-served
	}

	cancel()
	calls.end()
	if err = ignoreClosed(err); err != nil {
		return fmt.Errorf("serve %s: %w", l.Addr(), err)
	}
	return nil
}

// callGate is an http.Handler that tracks the calls in flight. Its end method rejects further calls and
// waits for the running ones.
type callGate struct {
	next     http.Handler
	inFlight sync.WaitGroup
	mu       sync.Mutex
	ended    bool
}

// ServeHTTP implements http.Handler.
func (g *callGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !g.enter() {
		panic(http.ErrAbortHandler)
	}
	defer g.inFlight.Done()
	g.next.ServeHTTP(w, r)
}

func (g *callGate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.ended {
		g.inFlight.Add(1)
	}
	return !g.ended
}

func (g *callGate) end() {
	g.mu.Lock()
	g.ended = true
	g.mu.Unlock()
	g.inFlight.Wait()
}

type uidKey struct{}

// LocalUID returns the user of the process that makes a local call.
func LocalUID(ctx context.Context) (uid uint32, ok bool) {
	uid, ok = ctx.Value(uidKey{}).(uint32)
	return uid, ok
}

// OwnListener wraps the unix socket listener l so that it accepts only processes of root and of the
// daemon's own user, as reported by the kernel.
func OwnListener(l net.Listener) net.Listener {
	return &localListener{Listener: l, allowed: []uint32{0, uint32(os.Geteuid())}}
}

// localListener closes the connections of all but the allowed users.
type localListener struct {
	net.Listener
	allowed []uint32

	mu   sync.Mutex
	open int
}

type localConn struct {
	net.Conn
	uid  uint32
	once sync.Once
	from *localListener
}

// Accept implements net.Listener.
func (l *localListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		uid, err := peerUID(c)
		if err == nil && slices.Contains(l.allowed, uid) && l.enter() {
			return &localConn{Conn: c, uid: uid, from: l}, nil
		}
		_ = c.Close()
	}
}

func (l *localListener) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open >= localConns {
		return false
	}
	l.open++
	return true
}

// Close implements net.Conn.
func (c *localConn) Close() error {
	c.once.Do(func() {
		c.from.mu.Lock()
		defer c.from.mu.Unlock()
		c.from.open--
	})
	return c.Conn.Close()
}

// peerUID returns the user ID of the process at the other end of c. It asks the kernel, unless c is an
// in-memory connection that provides the ID itself.
func peerUID(c net.Conn) (uint32, error) {
	if k, ok := c.(interface{ PeerUID() (uint32, error) }); ok {
		return k.PeerUID()
	}
	return paths.PeerUID(c)
}

// LocalClient calls a daemon on its unix socket.
type LocalClient struct {
	http *http.Client
}

// NewLocalClient makes a client. If users are given, it accepts only a daemon that
// runs as one of them.
func NewLocalClient(dial func(ctx context.Context) (net.Conn, error), users ...uint32) *LocalClient {
	return &LocalClient{&http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialLocal(ctx, dial, users)
		},
		DisableCompression: true,
		MaxIdleConns:       4,
		IdleConnTimeout:    localIdle / 2,
	}}}
}

func dialLocal(ctx context.Context, dial func(ctx context.Context) (net.Conn, error), users []uint32) (net.Conn, error) {
	c, err := dial(ctx)
	if err != nil || len(users) == 0 {
		return c, err
	}
	uid, err := peerUID(c)
	if err == nil && !slices.Contains(users, uid) {
		err = fmt.Errorf("the socket belongs to a process of user %d, who is not the daemon's user", uid)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close closes the connections that are not in use.
func (c *LocalClient) Close() { c.http.CloseIdleConnections() }

// Do makes a call on the unix socket. path may include a query string. req is sent as JSON, and the
// JSON reply is decoded into resp; either may be nil. Errors are like those of Client.Call.
func (c *LocalClient) Do(ctx context.Context, verb, path string, req, resp any) error {
	var body io.Reader
	if req != nil {
		text, err := json.Marshal(req)
		if err != nil {
			return fmt.Errorf("encode request: %w", err)
		}
		body = bytes.NewReader(text)
	}

	return c.exchange(ctx, verb, path, body, func(answer *http.Response) error {
		return decodeLocalReply(answer.Body, resp)
	})
}

// exchange sends a request with the JSON in body, which may be nil. If the daemon accepts the request,
// exchange passes the answer to read. Otherwise it returns the daemon's refusal.
func (c *LocalClient) exchange(ctx context.Context, verb, path string, body io.Reader, read func(*http.Response) error) error {
	r, err := http.NewRequestWithContext(ctx, verb, "http://local"+path, body)
	if err != nil {
		return fmt.Errorf("make local call: %w", err)
	}
	r.Header["Content-Type"] = contentJSON
	AddSessionKey(r)

	answer, err := c.http.Do(r)
	if err != nil {
		return wrapUnanswered(err)
	}
	defer answer.Body.Close()

	if answer.StatusCode != http.StatusOK {
		return readRefusal(answer.StatusCode, answer.Body, "")
	}
	return read(answer)
}

func decodeLocalReply(body io.Reader, resp any) error {
	bounded := &io.LimitedReader{R: body, N: localBody + 1}
	text, err := io.ReadAll(bounded)
	if err := tooLong(bounded, localBody, err); err != nil {
		return fmt.Errorf("read local answer: %w", err)
	}
	if resp == nil {
		return nil
	}
	if err := json.Unmarshal(text, resp); err != nil {
		return cluster.Errorf(cluster.CodeBadFormat, "local answer: %v", err)
	}
	return nil
}

func wrapUnanswered(err error) error {
	e := cluster.Errorf(cluster.CodeUnavailable, "the daemon does not answer: %v", err).WithHint("is it running?")
	return &callError{e, err}
}
