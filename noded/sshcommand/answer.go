package sshcommand

import (
	"bytes"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// Owner returns the authorized_keys entry of the node that m allows to log in with the public key. If
// several nodes have that key, as in the shared key mode, the entry has the source addresses of all of
// them. ok is false if m allows no node to log in with the key.
func Owner(m *candmap.Map, key []byte) (entry sshkeys.Authorized, ok bool) {
	for _, a := range sshd.Authorized(m) {
		for _, k := range a.Keys {
			if !bytes.Equal(k.Blob, key) {
				continue
			}
			if entry.Node.IsZero() {
				entry = sshkeys.Authorized{Node: a.Node, Keys: []cluster.SSHKey{k}}
			}
			entry.From = append(entry.From, a.From...)
		}
	}
	return entry, !entry.Node.IsZero()
}

// Lines returns the lines of authorized_keys for an entry. They have no expiry time, because
// sshd asks again at the next login.
func Lines(id cluster.UUID, entry sshkeys.Authorized) (string, error) {
	block, err := sshkeys.AuthorizedBlock(id, []sshkeys.Authorized{entry}, time.Time{}, sshkeys.Options{NoExpiry: true})
	if err != nil {
		return "", err
	}
	return string(block.Bytes()), nil
}
