// Package ui is the status page: who may be root where, whether all nodes follow the newest
// map, and what to do if something is wrong.
//
// Build makes the data, a Status, from the replicated state and from the assessment of
// its health. A Feed keeps the newest data encoded once for all browsers, and is safe for
// concurrent use. Package rapi mounts the page and checks the logins.
package ui
