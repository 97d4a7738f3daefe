package vcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

// Ask reads from the remote API on masterd's socket, as the commands do.
func (n *Node) Ask(path string) ([]byte, error) {
	r, err := http.NewRequestWithContext(n.c.t.Context(), http.MethodGet, "http://masterd"+path, nil)
	if err != nil {
		return nil, err
	}
	t := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return n.dialMasterd(ctx) }}
	defer t.CloseIdleConnections()
	a, err := t.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(a.Body)
	if err = errors.Join(err, a.Body.Close()); err == nil && a.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: status %d: %.200s", path, a.StatusCode, text)
	}
	return text, err
}
