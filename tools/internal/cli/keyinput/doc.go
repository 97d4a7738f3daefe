// Package keyinput reads the keys that a user names: recipients, identities and recovery keys.
package keyinput
