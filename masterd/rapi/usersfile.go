package rapi

import (
	"rolekey/cluster"
	"rolekey/internal/input/rapiusers"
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
