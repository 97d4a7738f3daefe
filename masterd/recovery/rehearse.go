package recovery

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"net/netip"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// rehearse performs the dry run of a restore. It computes the restored state with temporary keys that
// exist only in memory. It touches no files, so it is safe on a machine where a master candidate is
// running.
func (r *Recovery) rehearse(a *archive, req rpc.RefoundRequest) (rpc.RefoundReply, error) {
	keys, err := makeTemporaryKeys(&req)
	if err != nil {
		return rpc.RefoundReply{}, err
	}
	if len(req.Addresses) == 0 {
		// The dry run is on a cluster member, not on the machine that would be restored. Use the node's
		// addresses from the roster, or else a placeholder.
		req.Addresses = []netip.Addr{netip.MustParseAddr("2001:db8::ffff:ffff")} // reserved for documentation (RFC 3849)
		if n := a.findRoster().Node(req.Node); n != nil {
			req.Addresses = n.Addresses
		}
	}

	scratch := New(r.Config) // use a separate Recovery, so that r does not cache the dry run's CA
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

// makeTemporaryKeys generates throwaway keys for a dry run. It stores the node's certificate requests
// and SSH key in req, and returns the candidate keys. The private keys are discarded.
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

	signing, _, err := ed25519.GenerateKey(nil)
	keys.Signing = candmap.SigningKey(signing)
	return keys, err
}
