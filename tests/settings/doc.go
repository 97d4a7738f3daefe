// Package settings tests that the released structs, the state machine and the manuals agree with
// the declarations in cluster/settings.
package settings
