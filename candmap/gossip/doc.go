// Package gossip spreads announcements between all nodes of a cluster, in case the master's pushes do
// not arrive. An announcement is a beacon (a signed statement that a map is current) with the
// signatures of a bare majority of the voters, so a receiver can verify it without trusting the sender.
// A node that learns of a newer map this way fetches the map over RPC. The package uses
// hashicorp/memberlist (SWIM with push/pull, https://arxiv.org/abs/1707.00788), but trusts nothing that
// this library reports.
//
// An announcement without the signatures of a majority of the voters changes nothing and is not passed
// on; it is counted in Stats. If it refers to a newer map, the caller is notified, because the voters
// may have changed. An announcement is sent only if it fits into one packet. The number of signature
// checks per second is limited, even during a flood. A stopped peer, a blocked port or a wrong key does
// not delay other nodes.
//
// Delivery is not guaranteed. Whoever has the gossip key can send announcements, flood other nodes, and
// lie about which nodes are alive. So the key authorizes nothing, and Members is for display only. Even
// with the key, a peer is admitted only if its UUID and address match the roster. Only a node that has
// no roster skips this check.
//
// candmap/gossip/README.rst specifies the protocol. All methods of Gossip are safe for concurrent use.
// The package never resolves host names.
package gossip
