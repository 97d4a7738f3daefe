// Package purpose defines the purpose labels under which a candidate's key files are encrypted at rest.
// A file that was encrypted for one purpose cannot be decrypted for another.
package purpose

// The purpose labels of the encrypted key files. They are part of the on-disk format.
const (
	ClientKey  = "candidate-key"
	SigningKey = "signing-key"
)
