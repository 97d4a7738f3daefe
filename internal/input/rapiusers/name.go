// Package rapiusers validates the names and passwords of the remote API's users, hashes the passwords,
// and parses Ganeti's users file. Both the server and the commands use it.
package rapiusers

import "fmt"

// The maximum number of remote API users, and the maximum length of a user name.
const (
	MaxUsers = 1000
	MaxName  = 128
)

// CheckName accepts names that are valid in HTTP basic authentication and in Ganeti's
// users file.
func CheckName(name string) error {
	if name == "" || len(name) > MaxName {
		return fmt.Errorf("name %.40q: want 1 to %d characters", name, MaxName)
	}
	for _, c := range []byte(name) {
		if c <= ' ' || c >= 0x7f || c == ':' || c == '#' {
			return fmt.Errorf("name %.40q: want printable ASCII without blanks, : and #", name)
		}
	}
	return nil
}
