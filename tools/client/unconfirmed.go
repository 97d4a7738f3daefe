package client

import (
	"net/http"
	"strconv"
	"time"

	"rolekey/masterd/rapi/wire"
)

// Unconfirmed describes a response that may be outdated, because the node could not confirm its state
// with a majority of the voters.
type Unconfirmed struct {
	Age    time.Duration // time since the node last had contact with the cluster
	Locked []string      // voters that somebody must unlock
}

// GetUnconfirmed returns details if the client has received data that no majority of the voters has
// confirmed, and nil otherwise.
func (c *Client) GetUnconfirmed() *Unconfirmed { return c.unconfirmed.Load() }

// recordAge updates c.unconfirmed from the headers h of a successful response. It sets the field if the
// server could not confirm the response with a majority of the voters. It clears the field after a
// successful write, because a write proves that the cluster has a majority.
func (c *Client) recordAge(r *Request, h http.Header) {
	if seconds, err := strconv.Atoi(h.Get(wire.UnconfirmedHeader)); err == nil {
		c.unconfirmed.Store(&Unconfirmed{time.Duration(seconds) * time.Second, h[wire.LockedHeader]})
	} else if r.Method != http.MethodGet {
		c.unconfirmed.Store(nil)
	}
}
