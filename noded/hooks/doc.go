// Package hooks runs the administrator's hook scripts on this node at the master's request.
//
// A script is started only if the master's call is still authorized at that moment. Waiting for the
// script does not delay the enforcement of newer maps. If the caller loses its role or its connection,
// the script is killed.
//
// Scripts that somebody other than root could have written are refused.
//
// All methods may be called concurrently.
package hooks
