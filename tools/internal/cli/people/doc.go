// Package people implements the commands about administrators, users of the remote API, and their
// sessions and suspensions.
package people
