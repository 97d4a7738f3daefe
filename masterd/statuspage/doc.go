// Package statuspage implements the web status page. The page shows who may be root on which nodes, whether all
// nodes enforce the newest candidate map, and what to do if something is wrong.
//
// Build computes the page's data, a Status, from the replicated state and from the assessment of the
// cluster's health. A Feed caches the newest data, encoded once for all browsers, and is safe for
// concurrent use. Package rapi mounts the page and authenticates its users.
package statuspage
