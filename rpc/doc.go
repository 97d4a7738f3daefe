// Package rpc carries the calls between the daemons: mutual TLS 1.3 (RFC 8446) with HTTP/2 (RFC 9113)
// and JSON. The candidate map decides who may call what. The protocol is specified in rpc/README.rst.
//
// The package guarantees the following (docs/security.rst defines G1, G2 and G4):
//   - A certificate alone gives no access. The server checks every request against the current map
//     and roster, by the certificate's exact digest or its pinned key (G1).
//   - Only the node that the map lists as master can change another node, and the server checks
//     that again right before the change (G2, see Effect).
//   - Once Revoke has returned without an error, no open connection, no request in flight and no
//     change depends on a check against an older map (G4).
//   - A server refuses privileged calls if it has no map, or an outdated or stale one.
//   - The client checks the server, too: the CA, kind and node of its certificate, and its pinned
//     key. It does so in the handshake and again when the map changes.
//   - Unauthenticated peers can use only a limited number of connections, handshakes, headers,
//     bodies, streams and log lines.
//
// The package uses these terms:
//   - A view is the map and the roster that are in force at one moment.
//   - A tier is a caller's access level: open, member, candidate or master. The type Grant holds a
//     caller's tier. It is unrelated to the grants that give credentials to services.
//   - A stranger is a peer that has not authenticated as a node of the cluster.
//   - A stamp is the map version and raft term on a master's request to change a node. It lets the
//     node refuse requests from a former master.
//   - A restart permit lets one node restart a service. The node requests it from the master with a
//     RestartTurnRequest.
//   - An overruled map is a map that a cluster recovery discarded. The recovery did not know of
//     that map, and continued from an older one.
//
// Server and Client are safe for concurrent use; routes must be registered before Run. The calls on the
// daemons' unix sockets (ServeLocal, LocalClient) use the same kind of bodies, but no TLS and no map,
// because the kernel reports the peer's user ID.
package rpc
