package keysearch

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"

	"rolekey/cluster"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

var errNoListener = errors.New("noded finds no sshd that listens on a TCP port")

// OfferAtPort offers keys to one listener of sshd, preferably at the port that other nodes use. It
// returns whether sshd accepts each of the first keys, and an error if those are not all.
func OfferAtPort(ctx context.Context, server *sshd.Server, port uint16, keys []cluster.SSHKey) (accepted []bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.MaxSSHProbeTime)
	defer cancel()
	set, err := server.Settings(ctx)
	if err != nil {
		return nil, err
	}
	endpoints, err := ListEndpointsNear(ctx, server, set, port)
	e, ok := selectEndpoint(endpoints, port)
	if !ok {
		return nil, cmp.Or(err, errNoListener)
	}
	penalties, known := server.FindPenalties(ctx, e)
	connect := func(ctx context.Context) (net.Conn, error) { return connectTCP(ctx, e.Address, penalties, known) }
	return target{user: set.Account.Name, connect: connect, maxAuthTries: server.FindMaxAuthTries(ctx, e)}.offerInGroups(ctx, keys)
}

// ListEndpointsNear lists the endpoints for a caller that needs only one at a port. It examines all
// processes only if no known sshd listens there.
func ListEndpointsNear(ctx context.Context, server *sshd.Server, set *sshd.Settings, port uint16) ([]sshd.Endpoint, error) {
	endpoints, err := server.ListEndpoints(proctable.WithLook(ctx, proctable.ForLogin), set)
	if slices.ContainsFunc(endpoints, func(e sshd.Endpoint) bool { return e.Address.Port() == port }) {
		return endpoints, err
	}
	return server.ListEndpoints(ctx, set)
}

// selectEndpoint prefers the port, and then IPv4, which has many loopback addresses.
func selectEndpoint(all []sshd.Endpoint, port uint16) (e sshd.Endpoint, ok bool) {
	for _, fits := range []func(sshd.Endpoint) bool{
		func(e sshd.Endpoint) bool { return e.Address.Port() == port && e.Address.Addr().Is4() },
		func(e sshd.Endpoint) bool { return e.Address.Port() == port && e.Address.IsValid() },
		func(e sshd.Endpoint) bool { return e.Address.IsValid() },
	} {
		if i := slices.IndexFunc(all, fits); i >= 0 {
			return all[i], true
		}
	}
	return e, false
}
