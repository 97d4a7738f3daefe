package bootstrap

import (
	"crypto/rand"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

// gossipKeySize is the size of the gossip key in bytes. With this size, memberlist uses AES-256.
const gossipKeySize = 32

// FirstNode builds the state's record of the first node of a new cluster. It uses ca to issue the
// node's server, identity and candidate certificates.
func FirstNode(ca *pki.CA, r *rpc.BootstrapRequest, keys rpc.CandidateKeys) (state.Node, error) {
	n := state.Node{
		UUID:        r.Node,
		Incarnation: 1,
		Name:        r.Init.Node,
		Addresses:   r.Init.Addresses,
		Ports:       r.Ports,
		HostKeys:    r.HostKeys,
		Flags:       cluster.Flags{MasterCandidate: true, MasterCapable: true, VMCapable: true},
		Keys:        &state.CandidateKeys{Signing: keys.Signing, SSH: r.SSH},
	}

	issue := func(kind pki.Kind, csr []byte) ([]byte, cluster.Digest, error) {
		c, err := pki.ParseCSR(csr)
		if err != nil {
			return nil, cluster.Digest{}, err
		}
		der, err := ca.Issue(pki.Request{Kind: kind, Node: n.UUID, Name: n.Name, Addresses: n.Addresses, PublicKey: c.PublicKey}, r.Now)
		return der, c.Pin, err
	}

	var pin cluster.Digest
	var err error
	if n.Certs.Server, pin, err = issue(pki.KindServer, r.Server); err != nil {
		return n, err
	}
	n.Server = []cluster.Digest{pin}

	if n.Certs.Identity, pin, err = issue(pki.KindIdentity, r.Identity); err != nil {
		return n, err
	}
	n.Identity = []cluster.Digest{pin}

	if n.Certs.Candidate, _, err = issue(pki.KindCandidate, keys.CSR); err != nil {
		return n, err
	}
	n.Keys.Client = []cluster.Digest{cluster.DigestOf(n.Certs.Candidate)}
	return n, nil
}

// makeParams returns the settings of the new cluster.
func makeParams(r rpc.InitRequest) state.Params {
	p := state.DefaultParams
	ssh := r.SSHSettings()
	for _, s := range settings.ListIn(settings.InInit) {
		settings.WriteSparse(s, &p, settings.ReadOrDefault(s, &r))
	}
	p.SSHKeyType = ssh.KeyType
	p.SSHKeyStorage = ssh.Storage
	p.MasterAddress = r.MasterAddress
	return p
}

func firstState(ca *pki.CA, r *rpc.BootstrapRequest, node state.Node) (*state.State, error) {
	caKey, err := ca.MarshalKey()
	if err != nil {
		return nil, err
	}

	gossip := make([]byte, gossipKeySize)
	_, _ = rand.Read(gossip) // never fails
	body := state.Genesis{
		Cluster:      state.Cluster{UUID: r.Cluster, Name: r.Init.Cluster, FirstLevel: cluster.FeatureLevel},
		Params:       makeParams(r.Init),
		CA:           state.CA{Cert: ca.Cert.Raw, Key: caKey},
		Gossip:       cluster.NewSecret(gossip),
		Recovery:     r.Recovery,
		Node:         node,
		FeatureLevel: cluster.FeatureLevel,
		Recipients:   recipients.ListFingerprints(r.Init.RecoveryRecipient...),
	}

	cmd, err := state.Propose(state.New(), state.KindGenesis, body, state.Meta{Time: candmap.Stamp(r.Now), Actor: state.GenesisActor})
	if err != nil {
		return nil, err
	}
	first, result := state.New().Apply(cmd, state.GenesisIndex, 1)
	if result.Err != nil {
		return nil, result.Err
	}
	return first, nil
}
