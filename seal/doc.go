// Package seal keeps secrets and replicated state sealed on disk.
//
// A Keyring holds this node's data keys. With it, Seal and Open turn bytes
// into a self-describing record and back, NewStreamWriter and NewStreamReader
// do the same for content of any length, and SealFile and OpenFile for whole
// small files. The formats are specified in seal/README.rst.
//
// # Guarantees
//
// If a record opens, this node sealed it, in this cluster and incarnation, for this
// purpose and index. A changed, moved, cut, exchanged or
// foreign record is an error, and so is one of an unknown format. Freshness is not
// guaranteed: an older record for the same purpose and index opens, too.
//
// A keyring is created once and never replaced by a new one. Unless its file is locked,
// sealing protects against tampering, and against the theft of any file except the
// keyring, but not against the theft of the whole disk. Relock locks the file with a
// LockKey, which must not lie on the same disk.
//
// No value of this package prints key material with any verb of package fmt.
//
// # Concurrency
//
// A Keyring may be used concurrently. A stream must not. Only one
// goroutine at a time may write a file with SealFile.
//
// Sources: XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha), ChaCha20-Poly1305
// (RFC 8439), HKDF (RFC 5869), STREAM (Hoang, Reyhanitabar, Rogaway, Vizár:
// Online Authenticated-Encryption and its Nonce-Reuse Misuse-Resistance, 2015).
package seal

import (
	"errors"

	"rolekey/internal/newer"
)

// The reasons why something does not open.
var (
	ErrUnknownFormat  = errors.New("unknown format, as of a newer release of Rolekey: " + newer.Advice)
	ErrWrongKey       = errors.New("sealed with a key that is not in this keyring")
	ErrTruncated      = errors.New("the end is missing")
	ErrTampered       = errors.New("damaged, tampered with, or copied from another place")
	ErrTooLarge       = errors.New("too large")
	ErrKeyringMissing = errors.New("keyring is missing")
	ErrKeyringDamaged = errors.New("keyring is damaged")
	ErrKeyringForeign = errors.New("keyring belongs to another cluster, node or incarnation")
	ErrLocked         = errors.New("keyring is locked")
	ErrWrongLockKey   = errors.New("this lock key does not open the keyring")
)
