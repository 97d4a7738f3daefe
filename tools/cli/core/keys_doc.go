// Package keyinput reads the keys that a user specifies on the command line: recipients (public keys to
// encrypt to), identities (private keys to decrypt with) and the cluster's recovery keys.

package core
