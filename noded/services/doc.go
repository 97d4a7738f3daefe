// Package services provides the services on this node with the files of their grants: automatically
// renewed certificates, secrets and plain files.
//
// The roster contains two hashes: one of this node's list of grants, and one of the trust data that all
// nodes share (the service CAs' root certificates and revocations). A [Follower] fetches the list and
// the trust data from the master, checks them against the hashes, and updates the files. Each update
// pass first removes the grants that the node has lost and replaces the certificate revocation lists
// (CRLs). Then it adds what is new. If the roster gives the node no grants, the Follower removes all
// files without contacting the master. If the master is down, the files stay as they are, and work
// until they expire.
//
// The private keys for new certificates stay in memory until the certificates arrive. If a reply is
// lost, the Follower repeats the same request, and the master gives the same answer. If noded exits
// before the certificates arrive, the next request has new keys. So no key is stored outside the
// grants' directories, at the price of issuing the certificates again after a crash.
//
// A report lists the root certificates on disk, and the systemd units that have not loaded their files.
// A grant can ask for its unit to be restarted when the files change, but a new CRL alone causes no
// restart.
//
// All methods of a Follower may be called concurrently.
//
// # The files of a grant
//
// The code in store*.go stores the files, such as certificates and secrets, that grants provide to this
// node's services.
//
// Each grant has a directory with these entries:
//
//	cert.pem -> .current/cert.pem    one symlink for each file
//	.current -> .a                   symlink to the active generation
//	.a, .b                           two generations (complete sets) of the files
//
// An update writes all files to the inactive generation, syncs them to disk, and then switches .current
// with a single rename. So all files change at the same moment. The files of the old generation are
// then replaced with hard links to the new ones. This destroys old keys at once, while a program that
// has just resolved the old .current still finds files.
//
// An update can still fall between two reads of a program. So a program that needs a certificate and
// the matching key must read both from one file.
//
// Root owns everything, and only the grant's group may also read it. Only this code should write in
// these directories: Put and Remove delete anything that others have put there. This code follows no
// link that could lead out of a directory, and never writes to an existing file.
//
// A Store may be used concurrently. Updates of different grants run in parallel, so that the disk can
// combine their writes.
package services
