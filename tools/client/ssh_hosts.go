package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// FetchHosts returns the SSH addresses and host keys of all nodes, and the host that supplied them. It
// asks the first --via host that has answered, so it works without a master. It returns nil if no host
// has answered, or if that host cannot supply the list.
func (l *Link) FetchHosts(ctx context.Context) (hosts *wire.SSHHosts, from string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.first.host == "" {
		return nil, ""
	}

	s, err := startSession(ctx, l.first, l.buildCommand(l.first.account)+" --hosts")
	if err != nil {
		return nil, ""
	}
	defer s.Close()

	g, err := s.awaitGreeting(l.first)
	if err != nil || l.checkGreeting(l.first.host, g) != nil {
		return nil, ""
	}
	return g.Hosts, l.first.host
}

// describeHosts builds the answer of "rolekey dial-stdio --hosts": the SSH addresses and host keys of
// all nodes, taken from the local noded's roster.
func describeHosts(ctx context.Context, here *Client) greeting {
	noded := here.NewNodedClient()
	defer noded.Close()
	var view rpc.LocalViewReply
	if err := noded.Do(ctx, http.MethodGet, rpc.LocalView, nil, &view); err != nil {
		return greeting{Problem: err.Error()}
	}
	hosts, err := listRosterHosts(&view)
	if err != nil {
		return greeting{Problem: err.Error()}
	}
	AddOwnAccount(ctx, here, hosts)
	return greeting{Cluster: view.Cluster, Node: view.Node, Hosts: hosts}
}

func listRosterHosts(view *rpc.LocalViewReply) (*wire.SSHHosts, error) {
	m, err := candmap.DecodeMap(view.Map.Payload) // noded has already verified the map's signatures
	if err != nil {
		return nil, err
	}

	docs := map[cluster.Digest][]byte{}
	for _, doc := range view.Docs {
		docs[cluster.DigestOf(doc)] = doc
	}

	roster, err := candmap.AssembleRoster(m.Roster, func(d cluster.Digest) []byte { return docs[d] })
	if err != nil {
		return nil, err
	}
	if roster.Settings() == nil {
		return nil, errors.New("the roster does not name the cluster")
	}

	hosts := &wire.SSHHosts{Cluster: roster.Settings().Name}
	for _, n := range roster.Nodes() {
		h := wire.SSHHost{Name: n.Name, Addresses: n.Addresses, Port: n.Ports.SSH}
		for _, k := range n.HostKeys {
			h.HostKeys = append(h.HostKeys, k.Type+" "+base64.StdEncoding.EncodeToString(k.Blob))
		}
		hosts.Hosts = append(hosts.Hosts, h)
	}

	slices.SortFunc(hosts.Hosts, func(a, b wire.SSHHost) int { return cmp.Compare(a.Name, b.Name) })
	return hosts, nil
}

// AddOwnAccount fills in the SSH user name in this machine's entry in hosts, if the machine is a node.
// It leaves the other entries alone, since only the master knows the accounts of all nodes.
func AddOwnAccount(ctx context.Context, here *Client, hosts *wire.SSHHosts) {
	noded := here.NewNodedClient()
	defer noded.Close()
	var own rpc.LocalStatusReply
	_ = noded.Do(ctx, http.MethodGet, rpc.LocalStatus, nil, &own) // on error, the SSH account is left empty
	for i, h := range hosts.Hosts {
		if h.Name == own.Name && h.User == "" {
			hosts.Hosts[i].User = own.SSHAccount
		}
	}
}
