package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/internal/testing/pendingtest"
	"rolekey/internal/testing/waittest"
)

// AwaitIdle waits until no daemon has pending work. From then on, verify on a healthy cluster is
// clean. Nodes whose noded is stopped are not asked; the others have work for them unless they are
// offline. After the limit, the error says what is pending, and why.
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
	return pendingtest.CheckIdle(nodes, func(n Node) (string, error) {
		r, err := c.Exec(ctx, n.Name, strings.Fields(pendingtest.Command)...)
		if err == nil && r.Code != 0 {
			err = fmt.Errorf("on %s: %s: exit code %d: %s", n.Name, pendingtest.Command, r.Code, r.Stderr)
		}
		return r.Stdout, err
	})
}
