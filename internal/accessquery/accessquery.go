// Package accessquery defines the parameters with which the master asks a node for its access report.
package accessquery

import "net/url"

// MaxKeys is the largest number of keys that a query names. sshd needs a connection for every five.
const MaxKeys = 40

// Query says which results a node must not take from its caches. The zero value asks for a routine
// report. Releases up to 0.6.0 know only Again, and ignore the other parameters.
type Query struct {
	// Again makes the node search the other accounts, and offer the latest lost keys to sshd.
	Again bool
	// Keys are the fingerprints of lost keys for which only a new answer of sshd counts.
	Keys []string
	// IsProof says that a revoking command waits for the report. The node then repeats no refused
	// offers except those of Keys.
	IsProof bool
}

// Encode returns the query string of the request.
func (q Query) Encode() string {
	values := url.Values{"key": q.Keys}
	if q.Again {
		values.Set("search", "again")
	}
	if q.IsProof {
		values.Set("proof", "true")
	}
	return values.Encode()
}

// Parse returns the query of a request.
func Parse(values url.Values) Query {
	keys := values["key"]
	return Query{
		Again:   values.Get("search") == "again",
		Keys:    keys[:min(len(keys), MaxKeys)],
		IsProof: values.Get("proof") == "true",
	}
}
