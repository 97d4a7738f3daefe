package scale

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// usualReport is that of a node with an emergency key, a key of an account with sudo, ten sessions of
// root, and ten keys that were lost earlier.
var usualReport = sync.OnceValue(func() (r rpc.AccessReport) {
	emergency := statetest.SSHKey(1, "emergency")
	r.RootKeys.Keys = []rpc.RootKey{{Key: emergency, File: "/root/.ssh/authorized_keys", Line: 1, Comment: "emergency"}}
	r.Search = &rpc.KeySearch{Accounts: []rpc.AccountKey{
		{Account: "deploy", Key: emergency.Fingerprint(), File: "/home/deploy/.ssh/authorized_keys", Line: 1, Privilege: "sudo"},
	}}
	for i := range 10 {
		from := netip.AddrPortFrom(netip.MustParseAddr("192.0.2.1"), uint16(40000+i))
		r.Logins.Connections = append(r.Logins.Connections, rpc.SSHConnection{PID: 1000 + i, From: from, Since: time.Unix(0, 0).UTC(), Key: emergency.Fingerprint()})
		r.Search.Offers = append(r.Search.Offers, rpc.KeyOffer{Key: statetest.SSHKey(i, "lost").Fingerprint(), Refused: true})
	}
	return r
})

// serveAccess answers with usualReport, in which sshd also refuses the keys of former candidates.
func (n *light) serveAccess(context.Context, *rpc.Request) (any, error) {
	r := usualReport()
	r.Version, r.Search = n.keeper.View().At(), new(*r.Search)
	r.Search.Offers = slices.Clone(r.Search.Offers)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, k := range n.lost {
		r.Search.Offers = append(r.Search.Offers, rpc.KeyOffer{Key: k.Fingerprint(), Refused: true})
	}
	return r, nil
}
