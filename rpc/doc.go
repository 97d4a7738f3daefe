// Package rpc carries the calls between the daemons: mutual TLS 1.3 (RFC 8446)
// with HTTP/2 (RFC 9113) and JSON. The candidate map decides who may call what.
// The protocol is specified in rpc/README.rst.
//
// It guarantees:
//   - a certificate alone gives no access: the server checks every request against
//     the current map and roster, by exact digest or pinned key (G1);
//   - only the master that the map names can change a node, and the server checks
//     that again right before the change (G2, see Effect);
//   - once Revoke has returned without an error, no open connection, no request in
//     flight and no change depends on a check against an older map (G4);
//   - a server without a map, or with an old or stale one, refuses calls;
//   - the client checks the server, too: its CA, kind, node and pin, in the handshake
//     and again when the map changes;
//   - strangers can use only a limited number of connections, handshakes, headers,
//     bodies, streams and log lines.
//
// Server and Client are safe for concurrent use; routes are registered before
// Run. The calls on the daemons' unix sockets (ServeLocal, LocalClient) use
// the same bodies, but no TLS and no map: the kernel tells which user the peer is.
package rpc
