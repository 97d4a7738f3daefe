// Package identity manages the identity of this machine in its cluster: the file identity.json, the
// node's TLS server and client certificates, and the CAs that the node trusts.
//
// An identity is either complete or absent. A new certificate is used only after the roster lists its
// key, so that other nodes do not refuse it. A renewal may be interrupted at any moment, and then
// resumes with the same key. The trusted CAs are those listed in the roster, whose hash is in the
// signed map.
//
// The package imports no other package of noded.
package identity
