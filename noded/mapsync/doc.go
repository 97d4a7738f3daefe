// Package mapsync keeps a node's candidate map up to date.
//
// A node learns of a new map in one of four ways:
//   - The master pushes maps and beacons (signed statements that a map is still current).
//   - Nodes spread beacons by gossip.
//   - A node pulls what it lacks from the candidates. It also asks other nodes if gossip announces
//     a newer map that the candidates do not send.
//   - The local administrator confirms a map by its hash, and this package then finds that map.
//
// It does not matter who sends a document, because the keeper (candmap.Keeper, the store of verified
// maps) verifies each one. A node that was out of contact for longer than a lease also polls other
// nodes for their maps, because a map that such a node receives may have been signed with the keys of
// former voters.
//
// The package also manages the gossip keys, and the hints: addresses of other nodes that the local
// administrator has entered.
//
// Feed.Run must be called only once. All methods may be called concurrently.
package mapsync
