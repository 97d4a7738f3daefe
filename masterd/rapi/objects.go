package rapi

import (
	"cmp"
	"math"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/internal/buildinfo"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
)

func (a *api) getInfo(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}

	info := wire.Info{
		SoftwareVersion: buildinfo.Version(),
		VCSVersion:      "(rolekey) version " + buildinfo.Version(),
		Architecture:    describeArchitecture(),
		Name:            s.Cluster.Name,
		UUID:            s.Cluster.UUID,
		EnabledHV:       []string{},
		NDParams:        map[string]any{"ssh_port": cluster.DefaultPorts.SSH},
		Tags:            append([]string{}, s.Cluster.Tags...),
		UIDPool:         []int{},
		ReservedLVs:     []string{},
		HiddenOS:        []string{},
		BlacklistedOS:   []string{},
		DiskTemplates:   []string{},
		Compression:     []string{},
		CTime:           convertToSeconds(s.Cluster.Created),
		IPVersion:       4,
		Rolekey:         a.rolekeyInfo(s),
	}

	writeSettings(&info, s.Params)
	if m := s.HeadMap(); m != nil {
		info.MTime = convertToSeconds(m.Issued)
	}
	if n := s.Node(s.Master); n != nil {
		info.Master = n.Name
		if n.Addresses[0].Is6() {
			info.IPVersion = 6
		}
	}
	return info, nil
}

func (a *api) rolekeyInfo(s *state.State) wire.RolekeyInfo {
	head := s.Head()
	var candidates []cluster.NodeID
	for _, n := range s.Candidates() {
		candidates = append(candidates, n.UUID)
	}

	return wire.RolekeyInfo{
		Self:         a.b.Self(),
		Ready:        a.b.Ready() == nil,
		MapEpoch:     head.Version.Epoch,
		MapVersion:   head.Version.Version,
		MapHash:      head.Hash,
		FeatureLevel: s.FeatureLevel,
		LevelHeldBy:  s.LevelHolders(),
		RecoveryKeys: len(s.Recovery.Keys),
		Nodes:        len(s.Nodes),
		Candidates:   listNodeNames(s, candidates),
		Voters:       listNodeNames(s, s.Voters()),
		QueueDrained: s.QueueDrained,
		Autolock:     s.Lock.On,
		Locked:       listNodeNames(s, a.listLockedNodes()),
		Ganeti:       s.GanetiMode(),
	}
}

// writeSettings copies the cluster's settings into info. Settings that Ganeti also has go at the top
// level, and the others into the "rolekey" object.
func writeSettings(info *wire.Info, p state.Params) {
	for _, s := range settings.ListIn(settings.InParams) {
		v := settings.ReadOrDefault(s, &p)
		settings.Write(s, info, v)
		settings.Write(s, &info.Rolekey, v)
	}
	info.SSHKeyBits = cmp.Or(info.SSHKeyBits, 256)
	if a := p.MasterAddress; a != nil {
		info.MasterNetdev = a.Netdev
		info.MasterNetmask = a.Address.Bits()
		info.Rolekey.MasterIP = a.Address.String()
	}
}

// describeArchitecture returns this machine's word size and architecture, with the names that Python's
// platform module uses.
func describeArchitecture() []string {
	machine, ok := map[string]string{"amd64": "x86_64", "arm64": "aarch64", "386": "i686"}[runtime.GOARCH]
	if !ok {
		machine = runtime.GOARCH
	}
	if math.MaxInt == math.MaxInt32 {
		return []string{"32bits", machine}
	}
	return []string{"64bits", machine}
}

func (a *api) getMap(*http.Request) (any, error) {
	s, err := a.b.State()
	if err != nil {
		return nil, err
	}
	m := s.HeadMap()
	if m == nil {
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node is in no cluster")
	}

	out := wire.Map{
		Cluster:      m.Cluster,
		ClusterName:  s.Cluster.Name,
		Epoch:        m.Epoch,
		Version:      m.Version,
		Hash:         s.Head().Hash,
		Previous:     m.Previous,
		Roster:       m.Roster,
		Issued:       m.Issued,
		LeaseSeconds: m.LeaseSeconds,
		SSHLease:     m.SSHLeaseSeconds,
		Policy:       m.Policy,
		SSHReach:     m.SSHReach,
		Candidates:   []wire.MapCandidate{},
		Nodes:        []wire.MapNode{},
		Recovery:     wire.MapRecovery{Threshold: m.Recovery.Threshold, Keys: [][]byte{}},
		MinRSABits:   m.MinRSABits,
		Scopes:       describeMapScopes(s, m),
	}
	if !m.Master.IsZero() {
		out.Master = &m.Master
	}
	for _, k := range m.Recovery.Keys {
		out.Recovery.Keys = append(out.Recovery.Keys, k)
	}

	for i := range m.Candidates {
		c := &m.Candidates[i]
		out.Candidates = append(out.Candidates, candidateObject(c))
		if c.UUID == m.Master {
			out.MasterName = c.Name
		}
	}
	slices.SortFunc(out.Candidates, func(a, b wire.MapCandidate) int { return compareNames(a.Name, b.Name) })

	confirmed := a.mapNodeStatus()
	for _, n := range s.SortedNodes() {
		out.Nodes = append(out.Nodes, mapNode(s, n, confirmed[n.UUID]))
	}
	return out, nil
}

func compareNames(a, b cluster.Name) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

func candidateObject(c *candmap.Candidate) wire.MapCandidate {
	ssh := []string{}
	for _, k := range c.SSH {
		ssh = append(ssh, publicLine(k))
	}

	return wire.MapCandidate{
		UUID:    c.UUID,
		Name:    c.Name,
		Address: c.Addresses[0],
		Voter:   c.Voter,
		Client:  c.Client,
		Signing: c.Signing,
		SSH:     ssh,
	}
}

func mapNode(s *state.State, n *state.Node, c NodeStatus) wire.MapNode {
	out := wire.MapNode{
		UUID:       n.UUID,
		Name:       n.Name,
		Role:       s.Role(n.UUID),
		Epoch:      c.Version.Epoch,
		Version:    c.Version.Version,
		Fresh:      c.Fresh,
		Reachable:  c.Reachable,
		RPCUntil:   omitZeroTime(c.LeaseUntil),
		SSHUntil:   omitZeroTime(c.SSHUntil),
		EndUnknown: c.EndUnknown,
		Problem:    c.Problem,
	}

	if !c.Version.IsZero() {
		age := math.Round(c.Age.Seconds()*1000) / 1000
		out.Hash = c.Hash.String()
		out.AgeSeconds = &age
	}
	return out
}

func omitZeroTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}

func joinTokenObject(r pki.Record) wire.JoinToken {
	return wire.JoinToken{
		ID:            r.ID,
		Name:          r.Name,
		Node:          r.Node,
		Addresses:     append([]netip.Addr{}, r.Addresses...),
		State:         string(r.State),
		Created:       r.Created,
		Expires:       r.Expires,
		Actor:         r.Actor,
		MasterCapable: r.MasterCapable,
		VMCapable:     r.VMCapable,
		SecondaryIP:   r.Secondary,
		SSHPort:       r.SSHPort,
		Tags:          r.Tags,
	}
}

// predictVoters returns the number of candidates that the cluster will have once the given node has
// joined. It also returns the current voters. The node normally becomes a candidate if it is master
// capable and the candidate pool has room. There are two exceptions: a node with the flag StaysOut, and
// a node that was open to administrators with limited access (see state.State.IsMarked).
func predictVoters(s *state.State, joining wire.Admit) wire.VoterOutlook {
	n := len(s.Candidates())
	capable := joining.MasterCapable
	old := s.NodeByName(joining.Name)
	if capable == nil && old != nil {
		capable = &old.Flags.MasterCapable
	}

	if (old == nil || (!old.Flags.MasterCandidate && !old.StaysOut)) && (capable == nil || *capable) &&
		!s.IsMarked(joining.Name) && n < s.Params.CandidatePoolSize {
		n++
	}

	return wire.VoterOutlook{
		Candidates:   n,
		Voters:       listNodeNames(s, s.Voters()),
		Recovery:     len(s.Recovery.Keys) > 0,
		LeaseSeconds: s.Params.LeaseSeconds,
		Policy:       s.Params.Policy,
	}
}
