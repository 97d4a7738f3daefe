package rapi

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/state"
)

// Realm is the HTTP authentication realm of Ganeti's API. It is an input to the {HA1} hashes in
// Ganeti's users file.
const Realm = rapiusers.Realm

// HashPassword returns the hash that the cluster stores for a password.
func HashPassword(password []byte) (cluster.Secret, error) { return rapiusers.HashPassword(password) }

// HashHA1 returns the hash that the cluster stores for a user imported from Ganeti, when only the HA1
// hash (RFC 7616) of the password is known.
func HashHA1(ha1 string) (cluster.Secret, error) { return rapiusers.HashHA1(ha1) }

// CheckHash checks that the parameter kept is a password hash in a format that this package
// supports.
func CheckHash(kept cluster.Secret) error { return rapiusers.CheckHash(kept) }

// ParseUsers is ReadUsers without the warnings.
//
// Deprecated: Use [ReadUsers].
func ParseUsers(text []byte) (users []state.RAPIUser, problems []string) {
	users, _, problems = ReadUsers(text)
	return users, problems
}

// ReadUsers parses Ganeti's users file and hashes the passwords, which is slow if there are many users.
// Warnings and problems never contain a password. Those about one entry identify the line or the user.
func ReadUsers(text []byte) (users []state.RAPIUser, warnings, problems []string) {
	lines, warnings, problems := rapiusers.ReadLines(text)
	for _, l := range lines {
		hash, err := l.HashPassword()
		if err != nil {
			problems = append(problems, fmt.Sprintf("user %s: %v", l.Name, err))
			continue
		}
		users = append(users, state.RAPIUser{Name: l.Name, Permission: l.Permission, Hash: hash})
	}
	return users, warnings, problems
}
