// Package rapi serves the part of Ganeti's remote API (doc/rapi.rst in Ganeti's source) that concerns
// nodes, roles and jobs, and Rolekey's additions under the same path prefix. The command-line tools use
// it too, through masterd's root-only socket.
//
// Paths, objects, status codes and error bodies are the same as in Ganeti, so that Ganeti's client
// works unchanged. Objects have more fields than in Ganeti. Errors also carry Rolekey's stable error
// code, a hint, and the master's name if this node is not the master.
//
// Any candidate answers reads, from the newest state that it has applied. Only the active master
// accepts changes. The handler that New returns must be served by rpc.ServeLocal, which supplies each
// caller's user ID. A request without a user ID is refused.
//
// The handlers are safe for concurrent use. They keep no state other than caches.
package rapi
