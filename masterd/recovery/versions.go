package recovery

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/pki"
	"rolekey/rpc"
)

// versionLimit bounds the question to one node.
const versionLimit = 5 * time.Second

// askVersions asks the nodes of the backup, and those of newer maps, which map they
// hold. Nobody knows this machine yet, so they tell it no more than that.
func (r *Recovery) askVersions(ctx context.Context, a *archive) []rpc.RecoverNode {
	nodes := a.known()
	client, err := rpc.NewClient(rpc.ClientConfig{LocalAddr: r.LocalAddr, Dial: r.Dial, Log: r.Log})
	if err != nil {
		return nil
	}
	defer client.Close()
	return task.Map(nodes, task.Unlimited, func(n candmap.RosterNode) rpc.RecoverNode {
		node := rpc.RecoverNode{Name: n.Name, UUID: n.UUID, Role: n.Flags.Role(a.newest.Master == n.UUID).String()}
		if c := a.newest.Candidate(n.UUID); c != nil {
			node.Voter = c.Voter
		}
		var err error
		if node.Version, err = a.askVersion(ctx, client, n); err != nil {
			node.Problem = err.Error()
		}
		return node
	})
}

// known lists the nodes of the newest roster at hand.
func (a *archive) known() []candmap.RosterNode {
	r := a.roster
	if r == nil {
		r = a.State.Roster()
	}
	return r.Nodes()
}

var (
	errOtherMachine = errors.New("another machine answers at its address")
	errUnknownKey   = errors.New("the backup does not know its key, so it follows only with --maps")
)

// askVersion returns the version of a node's map. With a version, the error says why the node will not
// follow the restored cluster.
//
// A node that has renewed its certificate since the backup cannot be authenticated. Its answer counts only
// if it names a newer map, because that can only make the restore refuse.
func (a *archive) askVersion(ctx context.Context, client *rpc.Client, n candmap.RosterNode) (cluster.Version, error) {
	ctx, cancel := context.WithTimeout(ctx, versionLimit)
	defer cancel()
	var presented atomic.Pointer[x509.Certificate]
	to := rpc.Target{Addr: netip.AddrPortFrom(n.Addresses[0], n.Ports.Noded), Expect: func(cs tls.ConnectionState) error {
		if len(cs.PeerCertificates) != 1 {
			return errOtherMachine
		}
		if id, err := pki.Identify(cs.PeerCertificates[0]); err != nil || id.Node != n.UUID {
			return errOtherMachine
		}
		presented.Store(cs.PeerCertificates[0])
		return nil
	}}
	var h rpc.HealthReply
	err := client.Call(ctx, to, rpc.MethodHealth, "", nil, &h)
	if err != nil {
		return cluster.Version{}, err
	}
	cert := presented.Load()
	pinned := cert != nil && slices.Contains(n.Server, pki.PinOf(cert))
	switch {
	case cert == nil, !pinned && !h.Version.Newer(a.newest.At()):
		return cluster.Version{}, errOtherMachine
	case !pinned:
		err = errUnknownKey
	}
	if !pinned {
		err = fmt.Errorf("this answer is unauthenticated; %w", err)
	}
	return h.Version, err
}

// newerElsewhere refuses if a node holds a newer map than the newest at hand: nodes
// that were removed since would come back.
func (a *archive) newerElsewhere(ignore bool) error {
	for _, n := range a.nodes {
		if !ignore && n.Version.Newer(a.newest.At()) {
			text := fmt.Sprintf("%s holds map %s, and the newest at hand is %s: nodes that were removed since would come back", n.Name, n.Version, a.newest.At())
			if n.Problem != "" {
				text += " (" + n.Problem + ")"
			}
			return cluster.Errorf(cluster.CodeMapOlder, "%s", text).
				WithHint("copy /var/lib/rolekey/map from that node and give it with --maps; or, if that node lies, --ignore-newer")
		}
	}
	return nil
}
