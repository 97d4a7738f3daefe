// Package hooks makes the nodes run the administrator's hook scripts before an operation (the pre
// phase) and after it (the post phase). See docs/scripting.rst.
//
// The nodes are called in parallel, and a phase takes at most [Limit]. Offline nodes are skipped, and
// so are recently unresponsive nodes that fail a quick check. A node that does not respond cannot veto
// an operation. Whatever a node reports about its scripts is limited in size and cleared of control
// characters.
//
// All functions may be used concurrently.
package hooks
