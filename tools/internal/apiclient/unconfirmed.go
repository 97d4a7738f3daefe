package apiclient

import (
	"net/http"
	"strconv"
	"time"

	"rolekey/masterd/rapi/wire"
)

// Unconfirmed describes an answer from a node that could not confirm it with a majority.
type Unconfirmed struct {
	Age    time.Duration // since the node last heard from the cluster
	Locked []string      // voters that somebody must unlock
}

// GetUnconfirmed returns nil if the data that the client has returned is confirmed.
func (c *Client) GetUnconfirmed() *Unconfirmed { return c.unconfirmed.Load() }

// recordAge records whether the last answer was confirmed. A successful change also proves
// that the cluster has a majority.
func (c *Client) recordAge(r *Request, h http.Header) {
	if seconds, err := strconv.Atoi(h.Get(wire.UnconfirmedHeader)); err == nil {
		c.unconfirmed.Store(&Unconfirmed{time.Duration(seconds) * time.Second, h[wire.LockedHeader]})
	} else if r.Method != http.MethodGet {
		c.unconfirmed.Store(nil)
	}
}
