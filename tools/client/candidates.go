package client

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"rolekey/masterd/rapi/wire"
)

// discoverCandidates fills c.candidates with the URLs of the master candidates, if the client is remote
// and has not done so yet. A job continues even if the master dies, and the client then needs another
// candidate to poll.
//
// Connecting to these addresses is safe: a server's certificate proves that the server belongs to this
// cluster, and a client certificate reveals no secret to a wrong server.
func (c *Client) discoverCandidates(ctx context.Context) {
	if !c.remote || c.candidates != nil {
		return
	}

	r := Request{Method: http.MethodGet, Path: "/2/query/node?fields=pip,master_candidate"}
	var got wire.QueryAnswer
	r.Out = &got
	errAsked := c.sendToAny(ctx, &r)

	current := c.URL()
	c.candidates = []string{current}
	here, err := url.Parse(current)
	if errAsked != nil || err != nil {
		return // keep the current server as the only candidate
	}

	for _, row := range got.Data {
		address, _ := row[0][1].(string)
		a, err := netip.ParseAddr(address)
		server := "https://" + net.JoinHostPort(a.String(), here.Port())
		// Do not list the current server twice, or switchCandidate would never get past the duplicate.
		if err == nil && row[1][1] == true && server != current {
			c.candidates = append(c.candidates, server)
		}
	}
}

// switchCandidate switches to the next candidate.
func (c *Client) switchCandidate() {
	if i := slices.Index(c.candidates, c.URL()); i >= 0 {
		c.SetURL(c.candidates[(i+1)%len(c.candidates)])
	}
}

// FetchCandidates returns the URLs of all master candidates, beginning with the server that the client
// is using. If that server does not supply the list, the result contains only that server's URL.
func (c *Client) FetchCandidates(ctx context.Context) []string {
	c.candidates = nil
	c.discoverCandidates(ctx)
	return c.candidates
}
