// Package blocklist keeps what the local administrator has blocked on this node, regardless of the map:
// people, who are denied, and master candidates, which are evicted. These blocks work while the cluster
// cannot change its map.
package blocklist
