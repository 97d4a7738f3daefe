package rapi

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
	"rolekey/masterd/state"
)

// Realm is the realm of Ganeti's API. The {HA1} hashes of its users file include it.
const Realm = rapiusers.Realm

// HashPassword returns the hash that the cluster stores for a password.
func HashPassword(password []byte) (cluster.Secret, error) { return rapiusers.HashPassword(password) }

// HashHA1 returns the hash that the cluster stores for a user of Ganeti of whose
// password only the HA1 hash (RFC 7616) is known.
func HashHA1(ha1 string) (cluster.Secret, error) { return rapiusers.HashHA1(ha1) }

// CheckHash returns an error unless kept is a hash that this package can check.
func CheckHash(kept cluster.Secret) error { return rapiusers.CheckHash(kept) }

// ParseUsers is ReadUsers without the warnings.
//
// Deprecated: Use [ReadUsers].
func ParseUsers(text []byte) (users []state.RAPIUser, problems []string) {
	users, _, problems = ReadUsers(text)
	return users, problems
}

// ReadUsers reads Ganeti's file of users and hashes the passwords, which takes long for many
// users. Warnings and problems name the line or the user, and never the password.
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
