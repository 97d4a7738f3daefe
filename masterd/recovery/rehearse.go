package recovery

import (
	"crypto/rand"
	"crypto/sha256"
	"net/netip"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// rehearse computes the restored state with keys that exist only in memory. It touches no file, so
// it may run beside a candidate.
func (r *Recovery) rehearse(a *archive, req rpc.RefoundRequest) (rpc.RefoundReply, error) {
	keys, err := makeTemporaryKeys(&req)
	if err != nil {
		return rpc.RefoundReply{}, err
	}
	if len(req.Addresses) == 0 { // a member stands in for the machine of the real restore
		req.Addresses = []netip.Addr{netip.MustParseAddr("2001:db8::ffff:ffff")} // RFC 3849
		if n := a.findRoster().Node(req.Node); n != nil {
			req.Addresses = n.Addresses
		}
	}

	scratch := New(r.Config) // r would remember the CA
	if a.newCA, err = scratch.offerCA(a.State, a.newest, a.roster, a.chooseIssueTime(req.Now)); err != nil {
		return rpc.RefoundReply{}, err
	}
	if _, err := a.issueCertificates(&req, keys); err != nil {
		return rpc.RefoundReply{}, err
	}

	gossip := sha256.Sum256([]byte(rand.Text()))
	a.gossip = cluster.NewSecret(gossip[:])

	next, err := a.compute(r.Now(), 0)
	if err != nil {
		return rpc.RefoundReply{}, err
	}

	reply := a.reply(next, nil)
	reply.Restore.Refusals = a.listRefusals(&req.RestoreRequest)
	return reply, nil
}

// makeTemporaryKeys puts the keys of a node into the request, and returns those of a candidate.
// It discards the private halves.
func makeTemporaryKeys(req *rpc.RefoundRequest) (keys rpc.CandidateKeys, err error) {
	for _, csr := range []*[]byte{&req.ServerCSR, &req.NodeCSR, &keys.CSR} {
		key, err := pki.GenerateKey()
		if err != nil {
			return keys, err
		}
		if *csr, err = pki.NewCSR(key); err != nil {
			return keys, err
		}
	}
	if req.SSHSetup {
		_, key, err := sshkeys.Generate(cluster.DefaultSSHKey, "")
		if err != nil {
			return keys, err
		}
		req.SSH = []cluster.SSHKey{key}
	}
	signing, _, err := pki.GenerateSigningKey()
	keys.Signing = candmap.SigningKey(signing)
	return keys, err
}
