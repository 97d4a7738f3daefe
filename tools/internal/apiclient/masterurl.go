package apiclient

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

// locateMaster directs a client of the remote API to the master in office.
func (c *Client) locateMaster(ctx context.Context) error {
	err := Retry(ctx, func(bool) error {
		err := c.followMasterURL(ctx)
		inElection := errors.As(err, new(*officeError))
		if !inElection && (!IsRetryable(err) || !c.answered.Load()) {
			return err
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

// followMasterURL returns nil if the server is the master, or names one that is. The client then uses
// that one. TLS verifies it before it gets the person's certificate or a request.
func (c *Client) followMasterURL(ctx context.Context) error {
	err := c.probeMaster(ctx)
	var refused *officeError
	if !errors.As(err, &refused) || !isServerURL(refused.body.MasterURL) {
		return err
	}
	c.discoverCandidates(ctx) // by address, in case that the name does not resolve here
	asked := c.base
	c.base = refused.body.MasterURL
	if err = c.probeMaster(ctx); err != nil {
		c.base = asked
	}
	return err
}

// probeMaster returns nil if the server is the master in office. Otherwise it provokes the refusal that
// has master_url: of the reads that every caller may make, only the status of grants needs the master.
func (c *Client) probeMaster(ctx context.Context) error {
	var info wire.Info
	err := c.send(ctx, &Request{Method: http.MethodGet, Path: "/2/info", Out: &info, ID: rpc.NewRequestID()})
	if err != nil || info.Rolekey.Ready {
		return err
	}
	return c.send(ctx, &Request{Method: http.MethodGet, Path: "/2/grants/status", ID: rpc.NewRequestID()})
}

// leaveServer switches to the next candidate, also from a server that master_url has named.
func (c *Client) leaveServer() {
	if len(c.candidates) > 0 && !slices.Contains(c.candidates, c.base) {
		c.base = c.candidates[0]
		return
	}
	c.switchCandidate()
}

// isServerURL reports whether a text is https://NAME:PORT and no more.
func isServerURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Port() != "" && text == "https://"+u.Host && cluster.Name(u.Hostname()).Check() == nil
}
