package lab

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"rolekey/internal/paths"
	"rolekey/internal/report/pending"
	"rolekey/tests/harness/pendingtest"
	"rolekey/tests/harness/waittest"
)

// AwaitIdle waits until no daemon has pending background work. After that, "gnt-cluster verify" reports
// no problems on a healthy cluster. If the given timeout expires first, the error lists what is pending
// and why.
//
// Nodes whose noded is stopped are not queried. However, the other nodes still have pending work for
// such a node, unless the node is set offline.
func (c *Cluster) AwaitIdle(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if _, err := (waittest.Wait{Limit: limit}).Poll(ctx, func() error { return c.checkIdle(ctx) }); err != nil {
		return fmt.Errorf("wait until no daemon has pending work: %w", err)
	}
	return nil
}

func (c *Cluster) checkIdle(ctx context.Context) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	nodes = slices.DeleteFunc(nodes, func(n Node) bool { return n.PIDs.Noded == 0 })
	return pendingtest.CheckIdle(nodes, func(n Node) (string, error) { return fetchStatus(ctx, n) })
}

// fetchStatus returns the JSON status of a node, as pendingtest.Command would print it. It queries
// noded's socket directly, because starting a process for every poll would take CPU time from the
// daemons that the test is waiting for.
func fetchStatus(ctx context.Context, n Node) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return paths.DialUnix(ctx, paths.Layout{Root: n.Root}.NodedSock())
	}}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://noded/local/v1/status?"+pending.Query+"=1", nil)
	if err != nil {
		return "", err
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", fmt.Errorf("ask noded on %s for its status: %w", n.Name, err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("ask noded on %s for its status: %s: %s", n.Name, resp.Status, body)
	}
	return string(body), err
}
