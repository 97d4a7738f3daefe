// Package masterip assigns the cluster address, a floating IP address, to the node that is master; see
// docs/reference.rst, "The cluster address".
//
// A node sets the address only while its map is fresh and lists it as master. It gives the address a
// lifetime that does not exceed the rest of the map's lease, so the kernel removes the address even if
// noded has died. A file records which address noded has set. An address that somebody else set is
// reported, and never changed or removed.
//
// Decide is a pure function. Holder.Run must be called only once. Poke and Status may be called
// concurrently.
package masterip
