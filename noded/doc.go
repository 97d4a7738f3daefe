// Package noded is the node daemon. It runs as root on every machine of a cluster and enforces the
// signed candidate map on that machine.
//
// noded holds the verified map and roster, and authorizes every RPC against them. It keeps root's
// authorized_keys and known_hosts up to date, creates and destroys the node's SSH key, passes the map
// to masterd on the same machine, and renews the node's certificates. It also makes the machine a
// member of a cluster (init, join) and takes it out again (leave).
//
// In this package, a view is a verified map together with its roster, and the keeper (candmap.Keeper)
// verifies and stores the views. The member is the set of components that run while the machine is in a
// cluster. A caller's tier is its privilege level for RPC: open, member, candidate or master.
//
// The package upholds these guarantees of docs/security.rst:
//
//   - Only the verified map decides who is authorized (G10).
//   - A new map's revocations take effect before the map is saved and acknowledged. First sockets are
//     closed, then running handlers end, and then authorized_keys is rewritten (G4).
//   - Init, join and leave survive a crash at any point, and can be completed by a rerun (G7).
//   - A node that loses the candidate role loses the keys of that role (G5).
//
// A Daemon can be run only once. Its exported methods may be called concurrently.
package noded
