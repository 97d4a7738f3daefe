package rapi

import (
	"encoding/base64"
	"net/http"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
)

// listSSHHosts returns what a workstation needs in order to connect to the nodes with SSH. Read
// permission is enough, since host keys and addresses are public.
func (a *api) listSSHHosts(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	out := wire.SSHHosts{Cluster: s.Cluster.Name, Hosts: []wire.SSHHost{}}
	contacts := a.b.AssessNodes(s).Contacts
	for _, n := range s.SortedNodes() {
		h := wire.SSHHost{Name: n.Name, Addresses: n.Addresses, Port: n.Ports.SSH, HostKeys: []string{}, User: contacts[n.UUID].Readiness.GetAccount()}
		h.Unaccepted = n.PendingHostKeys != nil
		for _, k := range n.HostKeys {
			h.HostKeys = append(h.HostKeys, publicLine(k))
		}
		out.Hosts = append(out.Hosts, h)
	}
	return out, nil
}

// publicLine formats a key as in a .pub file.
func publicLine(k cluster.SSHKey) string {
	return k.Type + " " + base64.StdEncoding.EncodeToString(k.Blob)
}
