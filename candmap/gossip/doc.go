// Package gossip spreads announcements between all nodes of a cluster, in case the
// master's pushes do not arrive. An announcement is a beacon with the signatures of a
// bare majority of the voters, so it proves itself. A node that learns of a newer map
// from it pulls the map over RPC. The package uses hashicorp/memberlist (SWIM with
// push/pull, https://arxiv.org/abs/1707.00788), but trusts nothing that this library
// reports.
//
// Guarantees: an announcement without the signatures of a majority of the voters changes
// nothing, is not passed on, and is counted. If it is about a newer map, the caller learns
// of it, because the voters may have changed. Nothing larger than a packet is queued,
// because memberlist would keep it for ever and never send it. The number of signature
// checks per second is limited, even during a flood. A stopped peer, a blocked port or a
// wrong key delays no other node.
//
// Delivery is not guaranteed. Whoever has the gossip key can send announcements, can
// flood other nodes, and can lie about which nodes are alive. So the key authorizes
// nothing, and Members is for display only. A node is refused, even with the key, if the
// roster does not contain it at its address.
//
// candmap/gossip/README.rst specifies the protocol. All methods of Gossip are safe for concurrent
// use. The package never resolves a name.
package gossip
