// Package rapiusers checks the names and passwords of the remote API's users, hashes the
// passwords, and reads Ganeti's file of users. The server and the commands share it.
package rapiusers

import "fmt"

// Limits of the number of users, and of the length of a name.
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
