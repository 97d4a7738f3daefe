package state

import (
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/pki"
)

func (g *genesisWire) apply(d *draft) error {
	if len(g.CAKey) == 0 || len(g.CA.Cert) == 0 || len(g.CAKey) > MaxCertificate || len(g.CA.Cert) > MaxCertificate {
		return badFormat("genesis: CA certificate and key must be set, of at most %d bytes each", MaxCertificate)
	}
	if err := checkGossip(g.GossipKey); err != nil {
		return err
	}
	if err := g.Cluster.Name.Check(); err != nil || g.Cluster.UUID.IsZero() {
		return badFormat("genesis: cluster UUID and name must be set: %v", err)
	}

	n := g.Node
	n.CTime = d.now
	n.MTime = d.now
	n.Serial = 1
	n.Incarnation = 1
	n.Voter = true
	n.Joined = true
	n.Flags = cluster.Flags{MasterCandidate: true, MasterCapable: true, VMCapable: n.Flags.VMCapable}
	n.Tags = []string{}
	if err := n.checkCandidateCert(); err != nil {
		return err
	}

	d.Cluster = g.Cluster
	d.Cluster.Created = d.now
	d.Params = g.Params
	d.Recovery = g.Recovery
	d.FeatureLevel = max(g.FeatureLevel, 1)
	d.CA = CA{Cert: g.CA.Cert, Key: cluster.NewSecret(g.CAKey)}
	d.Gossip = cluster.NewSecret(g.GossipKey)

	d.Master = n.UUID
	d.putNode(&n)
	d.res.Node = n.UUID
	return d.setRecoveryRecipients(g.Recipients)
}

func (c *SetMaster) apply(d *draft) error {
	n := d.Nodes[c.Node]
	if n == nil || !n.listed() {
		return conflict("node %s is not a master candidate, so it cannot become master", c.Node)
	}
	d.Master = c.Node
	d.mapMayChange = true
	d.anew = c.Anew
	d.res.Node = c.Node
	return nil
}

func (c *SetVoters) apply(d *draft) error { return d.setVoters(&c.Voters) }

// setVoters makes the given candidates the voters of the map. It changes nothing if voters is nil.
func (d *draft) setVoters(voters *[]cluster.NodeID) error {
	if voters == nil {
		return nil
	}

	for i, id := range *voters {
		if n := d.Nodes[id]; n == nil || !n.listed() {
			return conflict("node %s is not a master candidate, so it cannot vote", id)
		}
		if slices.Contains((*voters)[:i], id) {
			return badFormat("voter %s is listed twice", id)
		}
	}

	for id, n := range d.Nodes {
		if votes := slices.Contains(*voters, id); votes != n.Voter {
			c := *n
			c.Voter = votes
			d.putNode(&c)
		}
	}
	d.mapMayChange = true
	return nil
}

func (c *ParamsChange) apply(d *draft) error {
	d.Params = d.Params.Patch(c.Params)
	d.mapMayChange = true
	return d.linkJob(c.Job)
}

func (c *FeatureLevel) apply(d *draft) error {
	if c.Level <= d.FeatureLevel {
		return conflict("feature level %d: it is %d already, and only rises", c.Level, d.FeatureLevel)
	}
	if d.FeatureLevel < LevelGrants && c.Level >= LevelGrants {
		d.markOpenTokensRemote()
	}
	d.FeatureLevel = c.Level
	if c.Level >= LevelLastVerify {
		d.LastVerify = d.FindLastVerify() // keep the result of a job that ended at a lower level
	}
	d.mapMayChange = true
	return nil
}

// markOpenTokensRemote marks all unused join tokens as requested over the remote API. It is called when
// the cluster reaches LevelGrants. Lower feature levels do not record how a token was requested, so any
// existing token may have come from the remote API. If a node joins with a marked token, the
// administrator must confirm the node's grants.
func (d *draft) markOpenTokensRemote() {
	table := maps.Clone(d.JoinTokens)
	for id, r := range table {
		if r.State == pki.RecordOpen {
			r.Remote = true
			table[id] = r
		}
	}
	d.JoinTokens = table
}

func (c *ClusterChange) apply(d *draft) error {
	if c.Name != nil {
		d.Cluster.Name = *c.Name
		d.mapMayChange = true
	}

	d.Cluster.Tags = mergeTags(d.Cluster.Tags, c.AddTags, c.DelTags)
	if len(d.Cluster.Tags) == 0 {
		d.Cluster.Tags = nil // an empty list is omitted from the JSON, and decodes as nil
	}
	if len(d.Cluster.Tags) > MaxTags {
		return conflict("more than %d tags", MaxTags)
	}
	if err := CheckTags(d.Cluster.Tags); err != nil {
		return err
	}

	d.setDrained(c.QueueDrained)
	return d.linkJob(c.Job)
}

func (c *gossipWire) apply(d *draft) error {
	if err := checkGossip(c.Key); err != nil {
		return err
	}
	d.Gossip = cluster.NewSecret(c.Key)
	return nil
}

// checkGossip checks that the key has the size of an AES key.
func checkGossip(key []byte) error {
	if !slices.Contains([]int{16, 24, 32}, len(key)) {
		return badFormat("gossip key: want 16, 24 or 32 bytes")
	}
	return nil
}
