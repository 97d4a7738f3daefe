// Package entry makes a machine a node: it founds a cluster (Init), is admitted
// to one (Join), or brings a cluster back from a backup (Restore). Erase takes
// back what they did to the state on disk.
//
// Guarantees: until the node folder gets its name, by one rename, everything is
// only prepared in a folder of its own. After a crash at any instant the same
// command completes what was begun, with the same keys. A new node trusts the map
// whose hash is in its join token, and nothing that does not follow from it.
//
// Of the packages of noded it knows identity alone.
package entry
