// Package tpm stores the lock key of a master candidate, which unlocks the candidate's secrets after a
// reboot. The key is kept in a systemd credential, a file that only this machine's TPM can decrypt. A
// machine is called enrolled while that file exists.
//
// masterd can access neither the TPM nor the file. It connects to a socket, and systemd starts a Helper
// as root for that one request. The key travels only through the socket and through pipes.
//
// The request is one line of JSON. The helper answers with two JSON documents. The first is sent
// immediately and says whether the machine is enrolled; the second contains the result. A client
// cancels its request by closing the connection.
package tpm

import (
	"path/filepath"

	"rolekey/internal/paths"
)

// CredentialName is the name of the systemd credential that holds the lock key. systemd authenticates
// the name together with the encrypted content.
const CredentialName = "rolekey-lock"

// SocketUnit is the systemd unit that listens for masterd's requests to the TPM helper.
const SocketUnit = "rolekey-tpm.socket"

// CredentialPath returns the path of the encrypted credential.
func CredentialPath(at paths.Layout) string {
	return filepath.Join(at.In("/etc/credstore.encrypted"), CredentialName)
}

// SocketPath returns the path of the helper's socket. The socket is kept out of the directory of
// Rolekey's other sockets, because masterd has write access to that directory.
func SocketPath(at paths.Layout) string { return at.In("/run/rolekey-tpm.sock") }

const (
	maxMessage    = 16 << 10
	maxCredential = 64 << 10 // maximum size of the encrypted credential file
)

// The operations that a client can request from the helper.
const (
	opUnseal = "unseal"
	opSeal   = "seal"   // replaces an existing credential file
	opEnroll = "enroll" // creates or replaces the credential file; requires Permit
)

type request struct {
	Op   string `json:"op"`
	Keys []byte `json:"keys,omitempty"` // lock keys as text, one on each line
}

type presence struct {
	Enrolled bool `json:"enrolled"`
}

type result struct {
	Keys  []byte `json:"keys,omitempty"`
	Error string `json:"error,omitempty"`
	Hint  string `json:"hint,omitempty"`
}
