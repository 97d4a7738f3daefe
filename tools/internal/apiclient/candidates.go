package apiclient

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"rolekey/masterd/rapi/wire"
)

// discoverCandidates asks for the addresses of the other candidates, because a job continues after its
// master has died. Their certificates prove that they belong to this cluster. A client
// certificate reveals no secret to a wrong server.
func (c *Client) discoverCandidates(ctx context.Context) {
	here, err := url.Parse(c.base)
	if !c.remote || c.candidates != nil || err != nil {
		return
	}
	c.candidates = []string{c.base}
	r := Request{Method: http.MethodGet, Path: "/2/query/node?fields=pip,master_candidate"}
	var got wire.QueryAnswer
	r.Out = &got
	if c.send(ctx, &r) != nil {
		return // use only this candidate
	}
	for _, row := range got.Data {
		address, _ := row[0][1].(string)
		a, err := netip.ParseAddr(address)
		server := "https://" + net.JoinHostPort(a.String(), here.Port())
		if err == nil && row[1][1] == true && server != c.base { // a second entry would keep switchCandidate from the later ones
			c.candidates = append(c.candidates, server)
		}
	}
}

// switchCandidate switches to the next candidate.
func (c *Client) switchCandidate() {
	if i := slices.Index(c.candidates, c.base); i >= 0 {
		c.base = c.candidates[(i+1)%len(c.candidates)]
	}
}

// FetchCandidates returns the URLs of all candidates, after the one that the client uses.
// If that one does not name them, it is the only one.
func (c *Client) FetchCandidates(ctx context.Context) []string {
	c.candidates = nil
	c.discoverCandidates(ctx)
	return c.candidates
}
