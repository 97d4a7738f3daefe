package status

import (
	"context"
	"net"
	"slices"

	"rolekey/tools/ganeti/host"
	"rolekey/tools/ganeti/rolesync"
)

// Refresh compares Rolekey with Ganeti, and stores the findings on the master for the verify command to
// show. c must have been dialed with rolesync.AsSync.
func Refresh(ctx context.Context, c *rolesync.Conn, opts host.SSHOptions) (Report, error) {
	src, err := NewSource(opts, c.Observe)
	if err != nil {
		return Report{}, err
	}
	r, err := src.Check(ctx)
	if err != nil {
		return r, err
	}
	return r, c.StoreReport(ctx, r.ListRecords())
}

// HasNetwork reports whether this process can reach other machines at all. A service with
// PrivateNetwork cannot, and would find all nodes unreachable.
func HasNetwork() bool {
	addresses, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(addresses, func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.IsGlobalUnicast()
	})
}
