package rapiusers

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"rolekey/cluster"
)

// Realm is the HTTP authentication realm of Ganeti's API. It is part of the input to the {HA1} hashes
// in Ganeti's users file.
const Realm = "Ganeti Remote API"

const (
	maxPassword = 72 // maximum length in bytes; bcrypt ignores anything beyond it
	minPassword = 8
	maxCost     = 14      // highest accepted bcrypt cost; at this cost a login takes a second of CPU time
	ha1Scheme   = "{HA1}" // prefix of a stored bcrypt hash whose input was the lower-case hex HA1 hash
)

// HashCost is the cost of new bcrypt hashes. Only tests change it.
var HashCost = bcrypt.DefaultCost

// HashPassword returns the hash that the cluster stores for a password.
func HashPassword(password []byte) (cluster.Secret, error) {
	if err := checkPassword(minPassword, password); err != nil {
		return cluster.Secret{}, err
	}
	return computeHash("", password)
}

// checkPassword checks that a password's length in bytes is between the given minimum and maxPassword.
// The password must also contain only characters that HTTP clients can send.
func checkPassword(least int, password []byte) error {
	switch {
	case len(password) > maxPassword:
		return fmt.Errorf("password of %d bytes: bcrypt takes at most %d", len(password), maxPassword)
	case len(password) < least:
		return fmt.Errorf("password of %d bytes: want at least %d", len(password), least)
	case !utf8.Valid(password):
		return errors.New("the password is not in UTF-8, as clients send it: save the file as UTF-8")
	case bytes.ContainsAny(password, "\x00\r\n"):
		return errors.New("password with a line end or a zero byte")
	}
	return nil
}

// parseHA1 validates a hex-encoded HA1 hash, and returns it in lower case.
func parseHA1(ha1 string) ([]byte, error) {
	if b, err := hex.DecodeString(ha1); err != nil || len(b) != md5.Size {
		return nil, errors.New("HA1 hash: want 32 hexadecimal digits")
	}
	return []byte(strings.ToLower(ha1)), nil
}

// HashBytes is like HashPassword, but accepts up to 72 arbitrary bytes, such as a random secret.
func HashBytes(b []byte) (cluster.Secret, error) { return computeHash("", b) }

func computeHash(scheme string, text []byte) (cluster.Secret, error) {
	h, err := bcrypt.GenerateFromPassword(text, HashCost)
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("hash password: %w", err)
	}
	return cluster.NewSecret(append([]byte(scheme), h...)), nil
}

// CheckHash checks that a stored password hash is a bcrypt hash with a cost of at most maxCost.
func CheckHash(kept cluster.Secret) error {
	h := bytes.TrimPrefix(kept.Reveal(), []byte(ha1Scheme))
	cost, err := bcrypt.Cost(h)
	if err != nil || cost > maxCost {
		return fmt.Errorf("the password hash is not bcrypt's, or of a cost over %d", maxCost)
	}
	return nil
}

// MatchesPassword reports whether a password matches the stored hash. The time that it takes does
// not depend on how much of the password is right.
func MatchesPassword(kept cluster.Secret, user, password string) bool {
	h := kept.Reveal()
	text := []byte(password)
	if rest, ok := bytes.CutPrefix(h, []byte(ha1Scheme)); ok {
		sum := md5.Sum([]byte(user + ":" + Realm + ":" + password))
		h = rest
		text = []byte(hex.EncodeToString(sum[:]))
	}
	return bcrypt.CompareHashAndPassword(h, text) == nil
}

// IsSamePassword reports whether the stored hash kept and the new hash next are for the same password.
// input is the password or HA1 hash from which next was computed. The result is false if only next is
// based on an HA1 hash, because the two cannot be compared then.
func IsSamePassword(kept, next cluster.Secret, user string, input []byte) bool {
	if !bytes.HasPrefix(next.Reveal(), []byte(ha1Scheme)) {
		return MatchesPassword(kept, user, string(input))
	}
	h, ok := bytes.CutPrefix(kept.Reveal(), []byte(ha1Scheme))
	return ok && bcrypt.CompareHashAndPassword(h, input) == nil
}
