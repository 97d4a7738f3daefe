package recipients

import (
	"bytes"
	"crypto/x509"
	"regexp"
	"sync"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/usertext"
)

// ageLikeName matches a word that begins like an age private key but is too short to be one, such as a
// file name.
var ageLikeName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)age-secret-key-[\w-]{0,32}([^\w-]|$)`) })

// HoldsPrivateKey reports whether data has a private key: as text in any encoding that package
// usertext reads, in DER, or as OpenPGP packets.
func HoldsPrivateKey(data []byte) bool {
	text, err := usertext.Decode(data)
	if err != nil {
		text = data
	}
	return pubkeys.IsPrivate(ageLikeName().ReplaceAll(text, []byte(" "))) || isPrivateDER(data) || isPrivatePGP(data)
}

func isPrivateDER(data []byte) bool {
	_, errPKCS8 := x509.ParsePKCS8PrivateKey(data)
	_, errPKCS1 := x509.ParsePKCS1PrivateKey(data)
	_, errEC := x509.ParseECPrivateKey(data)
	return errPKCS8 == nil || errPKCS1 == nil || errEC == nil
}

func isPrivatePGP(data []byte) bool {
	if !isBinaryPGP(string(data)) {
		return false
	}
	first, err := guard(func() (packet.Packet, error) { return packet.Read(bytes.NewReader(data)) })
	_, private := first.(*packet.PrivateKey)
	return private && err == nil
}

// HoldsKey reports whether data contains a public or private key. It also returns true for age and
// OpenPGP messages, since they could be an encrypted recovery key.
func HoldsKey(data []byte) bool {
	if HoldsPrivateKey(data) || IsAge(data) || IsPGPMessage(data) {
		return true
	}
	if text, err := usertext.Decode(data); (err == nil && pubkeys.ContainsKey(string(text))) || containsText(data, " PUBLIC KEY") {
		return true
	}
	found, _ := guard(func() (keyList, error) { // look for OpenPGP keys in binary form
		var found keyList
		err := found.read(data)
		return found, err
	})
	return len(found) > 0
}
