package rpc

import "net/url"

// This file defines the parameters with which the master asks a node for its access report.

// MaxAccessQueryKeys is the maximum number of keys in a query. Testing them takes one connection to sshd for every
// five keys.
const MaxAccessQueryKeys = 40

// AccessQuery specifies which parts of an access report a node must check anew instead of using cached
// results. The zero value requests a routine report.
type AccessQuery struct {
	// Again makes the node repeat its search of other user accounts for revoked keys, and retest
	// whether its sshd accepts the most recently revoked keys.
	Again bool
	// Keys lists the fingerprints of revoked keys that the node must test against its sshd again, even
	// if it has a cached result.
	Keys []string
	// IsProof is true if a command that revokes access is waiting for the report. The node then does
	// not retest keys that sshd has already refused, unless they are in Keys.
	IsProof bool
}

// Encode returns the query string of the request.
func (q AccessQuery) Encode() string {
	values := url.Values{"key": q.Keys}
	if q.Again {
		values.Set("search", "again")
	}
	if q.IsProof {
		values.Set("proof", "true")
	}
	return values.Encode()
}

// ParseAccessQuery decodes a Query from a request's URL parameters. It ignores keys beyond MaxAccessQueryKeys.
func ParseAccessQuery(values url.Values) AccessQuery {
	keys := values["key"]
	return AccessQuery{
		Again:   values.Get("search") == "again",
		Keys:    keys[:min(len(keys), MaxAccessQueryKeys)],
		IsProof: values.Get("proof") == "true",
	}
}
