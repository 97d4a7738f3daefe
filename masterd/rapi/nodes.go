package rapi

import (
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/gorilla/mux"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// link is the short form of a list element, returned when the request does not have ?bulk=1.
type link[T any] struct {
	ID  T      `json:"id"`
	URI string `json:"uri"`
}

func (a *api) listNodes(r *http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	if !hasFlag(r, flagBulk) {
		list := []link[cluster.Name]{}
		for _, n := range s.SortedNodes() {
			list = append(list, link[cluster.Name]{n.Name, "/2/nodes/" + string(n.Name)})
		}
		return list, nil
	}
	return a.list.getAnswer(a, s)
}

// mapNodeStatus returns the last known status of each node, indexed by node ID.
func (a *api) mapNodeStatus() map[cluster.NodeID]NodeStatus {
	out := map[cluster.NodeID]NodeStatus{}
	for _, n := range a.b.Nodes() {
		out[n.Node] = n
	}
	return out
}

func (a *api) getNode(r *http.Request) (any, error) {
	s, n, err := a.findNode(r)
	if err != nil {
		return nil, err
	}
	o := nodeObject(s, n, a.mapNodeStatus()[n.UUID], a.b.AssessNodes(s))
	o.SecondaryIP = &o.SIP
	return o, nil
}

// findNode returns the current state and the node specified in the request's path.
func (a *api) findNode(r *http.Request) (*state.State, *state.Node, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, nil, err
	}
	n := Find(s, mux.Vars(r)["node"])
	if n == nil {
		return nil, nil, errNotFound
	}
	return s, n, nil
}

// Find returns the node with the name or UUID ref, or nil; see state.State.Find.
func Find(s *state.State, ref string) *state.Node { return s.Find(ref) }

func nodeObject(s *state.State, n *state.Node, c NodeStatus, h *health.Assessment) wire.Node {
	role := s.Role(n.UUID)
	o := wire.Node{
		Name:            n.Name,
		UUID:            n.UUID,
		Role:            role.Code(),
		RoleName:        role,
		Offline:         n.Flags.Offline,
		MasterCandidate: n.Flags.MasterCandidate,
		Drained:         n.Flags.Drained,
		MasterCapable:   n.Flags.MasterCapable,
		VMCapable:       n.Flags.VMCapable,
		PIP:             n.Addresses[0],
		SIP:             chooseSecondaryAddress(n.Addresses),
		Addresses:       n.Addresses,
		Ports:           n.Ports,
		PInstList:       []string{},
		SInstList:       []string{},
		NDParams:        map[string]any{"ssh_port": n.Ports.SSH},
		CTime:           convertToSeconds(n.CTime),
		MTime:           convertToSeconds(n.MTime),
		SerialNo:        n.Serial,
		Tags:            append([]string{}, n.Tags...),
		Voter:           n.Voter,
		Joined:          n.Joined,
		Incarnation:     n.Incarnation,
		MapEpoch:        c.Version.Epoch,
		MapVersion:      c.Version.Version,
		Fresh:           c.Fresh,
		Reachable:       c.Reachable,
		Locked:          c.Locked,
		Health:          string(h.FindNode(n.UUID).Condition()),
		Isolation:       string(n.Isolation),
		UnconfirmedTags: listUnconfirmedTags(n),
	}

	if !n.Flags.Offline {
		fillResources(&o, machineOf(c))
	}
	return o
}

func listUnconfirmedTags(n *state.Node) []string {
	if n.Confirmed == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(n.Tags), func(t string) bool { return slices.Contains(n.Confirmed.Selectors, grants.ToTag+t) })
}

func machineOf(c NodeStatus) rpc.Resources {
	if c.Resources == nil {
		return rpc.Resources{}
	}
	return *c.Resources
}

// fillResources copies the memory, disk and CPU figures that a node has reported into o. Figures that
// it has not reported stay null.
func fillResources(o *wire.Node, has rpc.Resources) {
	part := func(n, total int) *int {
		if total <= 0 {
			return nil
		}
		return new(min(max(n, 0), total))
	}

	o.MTotal = part(has.MemTotal, has.MemTotal)
	o.MFree = part(has.MemFree, has.MemTotal)
	o.MNode = part(has.MemTotal-has.MemFree, has.MemTotal)
	o.DTotal, o.DFree = part(has.DiskTotal, has.DiskTotal), part(has.DiskFree, has.DiskTotal)
	o.CTotal, o.CNOS = part(has.CPUs, has.CPUs), part(has.CPUs, has.CPUs)
	o.CNodes = part(has.NUMANodes, has.NUMANodes)
	o.CSockets = part(has.Sockets, has.Sockets)
}

// chooseSecondaryAddress returns the value for Ganeti's secondary IP field: the node's second address,
// or its primary address if it has only one.
func chooseSecondaryAddress(addrs []netip.Addr) netip.Addr { return addrs[min(1, len(addrs)-1)] }

// convertToSeconds returns t as fractional seconds since 1970. Ganeti uses this format for timestamps
// other than those of jobs.
func convertToSeconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }

func (a *api) getRole(r *http.Request) (any, error) {
	s, n, err := a.findNode(r)
	if err != nil {
		return nil, err
	}
	return s.Role(n.UUID), nil
}

func (a *api) inspectNode(r *http.Request) (any, error) {
	_, n, err := a.findNode(r)
	if err != nil {
		return nil, err
	}
	return a.b.Inspect(r.Context(), n.UUID)
}

// listNodeNames returns the sorted names of nodes.
func listNodeNames(s *state.State, ids []cluster.NodeID) []cluster.Name {
	out := []cluster.Name{}
	for _, id := range ids {
		if n := s.Node(id); n != nil {
			out = append(out, n.Name)
		}
	}
	slices.Sort(out)
	return out
}
