// Package tpm keeps the lock key of a master candidate in a credential that only this machine's
// TPM can decrypt. A machine is enrolled while that file exists.
//
// masterd can reach neither the TPM nor the file. It connects to a socket, and systemd starts a
// Helper as root for that one request. The key travels only through the socket and through pipes.
//
// The request is one line of JSON. The helper answers with two JSON documents: at once whether
// the machine is enrolled, and later the result. A client cancels by closing the connection.
package tpm

import (
	"path/filepath"

	"rolekey/internal/paths"
)

// CredentialName is the name of the credential. systemd authenticates it with the content.
const CredentialName = "rolekey-lock"

// SocketUnit is the unit that listens for masterd's requests.
const SocketUnit = "rolekey-tpm.socket"

// CredentialPath returns the path of the encrypted credential.
func CredentialPath(at paths.Layout) string {
	return filepath.Join(at.In("/etc/credstore.encrypted"), CredentialName)
}

// SocketPath returns the path of the helper's socket. It is outside the folder of the other
// sockets, because masterd may write there.
func SocketPath(at paths.Layout) string { return at.In("/run/rolekey-tpm.sock") }

const (
	maxMessage    = 16 << 10
	maxCredential = 64 << 10 // encrypted
)

// The operations of a request.
const (
	opUnseal = "unseal"
	opSeal   = "seal"   // replaces the credential, if there is one
	opEnroll = "enroll" // also creates it, if root has permitted that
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
