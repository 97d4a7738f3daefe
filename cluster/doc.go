// Package cluster defines the types that all other packages share: node identities, roles and flags,
// digests, versions, host names, and the errors that go over the wire. Its parsers validate strings
// before they are written to a file or used on a command line.
//
// The package does no I/O, reads no clock and has no mutable state. It is safe for concurrent use.
package cluster
