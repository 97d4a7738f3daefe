// Package grantfiles stores the files, such as certificates and secrets, that grants provide to this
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
// Root owns everything, and only the grant's group may also read it. Only this package should write in
// these directories: Put and Remove delete anything that others have put there. The package follows no
// link that could lead out of a directory, and never writes to an existing file.
//
// A Store may be used concurrently. Updates of different grants run in parallel, so that the disk can
// combine their writes.

package services
