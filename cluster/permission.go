package cluster

import "fmt"

// Permission is the access level of a user of the remote API. The admin level includes write, and write
// includes read.
type Permission string

// Values of Permission. PermissionAdmin is required for operations that change who controls the
// cluster, such as adding nodes, failing over the master and renewing keys.
const (
	PermissionRead  Permission = "read"
	PermissionWrite Permission = "write"
	PermissionAdmin Permission = "admin"
)

var permissions = map[Permission]int{PermissionRead: 1, PermissionWrite: 2, PermissionAdmin: 3}

// ParsePermission parses "read", "write" or "admin".
func ParsePermission(s string) (Permission, error) {
	if p := Permission(s); permissions[p] > 0 {
		return p, nil
	}
	return "", fmt.Errorf("parse permission %q: want read, write or admin", clip(s))
}

// Allows reports whether p is at least as high as the needed permission. It returns false if either
// permission is invalid.
func (p Permission) Allows(needed Permission) bool {
	return permissions[needed] > 0 && permissions[p] >= permissions[needed]
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Permission) UnmarshalText(b []byte) (err error) {
	*p, err = ParsePermission(string(b))
	return err
}
