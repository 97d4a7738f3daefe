// Package services gives the services of this node what the map says: certificates that
// renew themselves, secrets and files.
//
// The roster has two hashes: one of what this node gets, and one of what all nodes know of the
// authorities. A [Follower] fetches both from the master, checks them against the hashes, and
// makes the files follow. First it removes what the node has lost, and replaces the lists of
// revoked certificates. Then it adds what is new. If the roster says that the node gets nothing,
// it removes all files without asking anybody. If the master is down, everything stays as it
// is, and works until it expires.
//
// The keys of new certificates are in memory until their certificates arrive. If a reply is
// lost, the follower repeats the same request, and the master gives the same answer. If noded
// ends before that, the next request has new keys. So no key lies outside of the folders of the
// grants, at the price of one more issue after a crash.
//
// A report says which roots are on the disk, and which units have not loaded their files. A unit
// that a grant restarts is not restarted for a changed list of revoked certificates alone.
//
// All methods of a Follower may be called concurrently.
package services
