// Package people implements the commands that manage administrators and users of the remote API, list
// SSH sessions, and review access that is suspended after a recovery.
//
// A team file lists all administrators, with one TOML table for each person. A loss is the access that
// such a file takes away from one person. Places are the networks, addresses and nodes from which a
// person may log in (--from). The closing flags, --unmanaged-too and --kill-processes, remove access
// that outlasts the revocation of an SSH key.
package people
