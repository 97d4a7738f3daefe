package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// locateMaster finds the active master and points a remote client at it. During an election it keeps
// trying for up to ElectionLimit.
func (c *Client) locateMaster(ctx context.Context) error {
	err := Retry(ctx, func(bool) error {
		first := c.URL()
		err := c.followMasterURL(ctx)
		inElection := errors.As(err, new(*notActiveMasterError))
		if !inElection && (!IsRetryable(err) || !c.answered.Load()) {
			return err
		}

		// One of the user's URLs may have answered in place of a dead candidate. Continue after that
		// candidate, or the search would alternate between the two and never reach the others.
		if slices.Contains(c.candidates, first) {
			c.SetURL(first)
		}
		c.leaveServer()
		return MarkRetryable(cluster.Errorf(cluster.CodeNoQuorum, "No master in office was reached within %s\n%v", ElectionLimit, err), ElectionLimit)
	})

	c.located.Store(err == nil)
	if err != nil {
		return &TunnelError{err}
	}
	return nil
}

// followMasterURL checks whether the current server is the master. If the server instead refers to the
// master's URL, followMasterURL checks the server at that URL and switches the client there. It returns
// nil if the client ends up at the master. TLS verifies the new server before the user's certificate or
// a request is sent.
func (c *Client) followMasterURL(ctx context.Context) error {
	err := c.probeMaster(ctx, c.sendToAny)
	var refused *notActiveMasterError
	if !errors.As(err, &refused) || !isServerURL(refused.body.MasterURL) {
		return err
	}
	// Learn the candidates' IP addresses first, in case the master's host name does not resolve on this
	// machine.
	c.discoverCandidates(ctx)
	asked := c.URL()
	c.SetURL(refused.body.MasterURL)
	if err = c.probeMaster(ctx, c.send); err != nil {
		c.SetURL(asked)
	}
	return err
}

// probeMaster returns nil if the current server is the active master. Otherwise it provokes an error
// response, because the field master_url of that response locates the master. To do so, it requests the
// status of grants. Every caller may make that request, but only the master serves it.
//
// The first request is made with send, which may switch to another server.
func (c *Client) probeMaster(ctx context.Context, send func(context.Context, *Request) error) error {
	var info wire.Info
	err := send(ctx, &Request{Method: http.MethodGet, Path: "/2/info", Out: &info, ID: rpc.NewRequestID()})
	if err != nil || info.Rolekey.Ready {
		return err
	}
	return c.send(ctx, &Request{Method: http.MethodGet, Path: "/2/grants/status", ID: rpc.NewRequestID()})
}

// leaveServer switches to the next candidate. The current server may be missing from c.candidates, if
// its URL came from the field master_url of an error response. leaveServer then switches to the first
// candidate.
func (c *Client) leaveServer() {
	if len(c.candidates) > 0 && !slices.Contains(c.candidates, c.URL()) {
		c.SetURL(c.candidates[0])
		return
	}
	c.switchCandidate()
}

// isServerURL reports whether text has exactly the form https://NAME:PORT.
func isServerURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Port() != "" && text == "https://"+u.Host && cluster.Name(u.Hostname()).Check() == nil
}
