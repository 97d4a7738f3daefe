// Package grants defines what the nodes receive for their services: automatically renewed certificates,
// secrets and files. It parses the grants file that the administrator writes, derives each node's own
// list, and defines the hashes by which a node checks what it receives.
//
// An authority is a CA for services that the grants file declares, and its roots are its root
// certificates. A selector, such as "tag:db", chooses who gets a grant. An item is a grant in the form
// in which a node receives it; it is sealed once its digest has been computed.
//
// The package is pure: it reads no clock, no file and no network. Its functions may be used
// concurrently, and nothing that it returns may be modified.
package grants
