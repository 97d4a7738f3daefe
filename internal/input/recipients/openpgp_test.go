package recipients_test

import (
	"bytes"
	"encoding/base64"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	agearmor "filippo.io/age/armor"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"pgregory.net/rapid"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/recipients/keytest"
)

const (
	secret = "the secret"
	day    = 24 * time.Hour
)

var (
	now  = time.Now().Truncate(time.Second)
	born = now.Add(-100 * day)
)

func accept(t *testing.T, text string, at time.Time) recipients.Recipient {
	t.Helper()
	r, err := recipients.Accept(text, at)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func encrypt(t *testing.T, to ...recipients.Recipient) []byte {
	t.Helper()
	file, err := recipients.Encrypt(to, cluster.NewSecret([]byte(secret)))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// readFirstPacket returns the encrypted session key with which a message begins.
func readFirstPacket(t *testing.T, message []byte) *packet.EncryptedKey {
	t.Helper()
	block, err := armor.Decode(bytes.NewReader(message))
	if err != nil {
		t.Fatal(err)
	}
	p, err := packet.Read(block.Body)
	key, ok := p.(*packet.EncryptedKey)
	if !ok {
		t.Fatalf("the message begins with %T, %v", p, err)
	}
	return key
}

// Keys that announce version 2 of encrypted data work, and those of version 4 get a message
// that gpg reads.
func TestKeysThatAnnounceSEIPD2(t *testing.T) {
	v4, v6 := keytest.NewPGP(t, "carol", 4, born), keytest.NewPGP(t, "dave", 6, born)
	for version, key := range map[int]*keytest.PGP{3: v4, 6: v6} {
		r := accept(t, key.Public(), now)
		if again := accept(t, r.Text, now); again != r || r.Comment == "" {
			t.Errorf("%+v is read as %+v", r, again)
		}
		file := encrypt(t, r)
		if got := readFirstPacket(t, file).Version; got != version || string(key.Decrypt(file)) != secret {
			t.Errorf("%s: session key of version %d, want %d", r, got, version)
		}
	}
	gpg := keytest.NewGPG(t)
	gpg.Run([]byte(v4.Private()), "--import")
	carol, dave := accept(t, v4.Public(), now), accept(t, v6.Public(), now)
	for _, to := range [][]recipients.Recipient{{carol}, {carol, dave}, {dave, carol}} {
		file := encrypt(t, to...)
		if got := gpg.Run(file, "--decrypt"); string(got) != secret {
			t.Errorf("%v: gpg decrypts %q", to, got)
		}
		if len(to) > 1 && string(v6.Decrypt(file)) != secret {
			t.Errorf("%v: the key of version 6 does not open it", to)
		}
	}
}

// Release 0.2.0 takes what follows "openpgp:" for base64, and panics when it encrypts to such a
// key. It must fail to read what is stored, and what it stored must still load.
func TestSEIPD2IsHiddenFromOldRelease(t *testing.T) {
	key := keytest.NewPGP(t, "carol", 4, born)
	r := accept(t, key.Public(), now)
	if _, err := base64.RawStdEncoding.DecodeString(strings.TrimPrefix(r.Text, "openpgp:")); err == nil {
		t.Errorf("release 0.2.0 can read %s", r.Text)
	}
	stored, err := recipients.Load(strings.TrimSuffix(r.Text, ":seipd2"), now)
	if err != nil || stored != r {
		t.Errorf("got %+v, %v; want %+v", stored, err, r)
	}
}

func TestMixedKindsInOneFile(t *testing.T) {
	carol, dave := keytest.NewPGP(t, "carol", 4, born), keytest.NewPGP(t, "dave", 6, born)
	erin, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	file := encrypt(t, accept(t, carol.Public(), now), accept(t, erin.Recipient().String(), now), accept(t, dave.Public(), now))
	message, err := recipients.FindSealedKey(agearmor.NewReader(bytes.NewReader(file)))
	if err != nil {
		t.Fatal(err)
	}
	for i, identity := range [][]byte{carol.Decrypt(message), dave.Decrypt(message), []byte(erin.String())} {
		if got, err := recipients.Decrypt(file, identity, nil); err != nil || string(got.Reveal()) != secret {
			t.Errorf("recipient %d: %v", i, err)
		}
	}
}

func TestSubkeyIsChosenByDate(t *testing.T) {
	key := keytest.NewPGP(t, "carol", 4, born)
	lasting := key.Subkeys[0].PublicKey.KeyId
	key.AddSubkey(now.Add(-50*day), 10*day) // has expired
	current := key.AddSubkey(now.Add(-20*day), 30*day)
	coming := key.AddSubkey(now.Add(20*day), 10*day)
	key.RevokeSubkey(key.AddSubkey(now.Add(-day), 0))
	stored := accept(t, key.Public(), now)
	if !stored.Expires.IsZero() {
		t.Errorf("it expires at %s", stored.Expires)
	}
	for days, want := range map[time.Duration]uint64{0: current, 9: current, 10: lasting, 25: coming, 40: lasting} {
		r, err := recipients.Load(stored.Text, now.Add(days*day))
		if err != nil {
			t.Fatalf("after %d days: %v", days, err)
		}
		if got := readFirstPacket(t, encrypt(t, r)).KeyId; got != want {
			t.Errorf("after %d days: encrypted to %X, want %X", days, got, want)
		}
	}
}

// Subkeys that will never be chosen take no room in the state.
func TestReplacedSubkeysAreNotStored(t *testing.T) {
	key := keytest.NewPGP(t, "carol", 4, born)
	one := accept(t, key.Public(), now)
	for i := range time.Duration(20) {
		key.AddSubkey(born.Add((i+1)*day), 0)
	}
	if many := accept(t, key.Public(), now); len(many.Text) > len(one.Text)+20 {
		t.Errorf("%d bytes with one subkey, %d with many", len(one.Text), len(many.Text))
	}
}

// An expired key is refused as input. One that is stored can still be encrypted to, so that its
// owner is not locked out.
func TestExpiredKey(t *testing.T) {
	key := keytest.NewPGP(t, "carol", 4, born)
	key.Subkeys = nil
	key.AddSubkey(born, 110*day)
	stored, later := accept(t, key.Public(), now), now.Add(11*day)
	if _, err := recipients.Accept(key.Public(), later); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("got %v", err)
	}
	if got := key.Decrypt(encrypt(t, stored.At(later))); string(got) != secret {
		t.Errorf("decrypted %q", got)
	}
}

// These keys can be parsed, and only an encryption shows that they are of no use.
func TestTrialEncryption(t *testing.T) {
	for _, text := range []string{keytest.UselessAge, keytest.UselessSSH} {
		if _, err := recipients.Parse(text); err != nil {
			t.Fatal(err)
		}
		for _, read := range []func(string, time.Time) (recipients.Recipient, error){recipients.Accept, recipients.Load} {
			if _, err := read(text, now); err == nil || !strings.Contains(err.Error(), "nothing can be encrypted") {
				t.Errorf("%s: got %v", text, err)
			}
		}
	}
}

// Whatever is accepted of a damaged key can be stored, loaded and encrypted to.
func TestDamagedKeys(t *testing.T) {
	var samples [][]byte
	for _, version := range []int{4, 6} {
		block, err := armor.Decode(strings.NewReader(keytest.NewPGP(t, "carol", version, born).Public()))
		if err != nil {
			t.Fatal(err)
		}
		packets, err := io.ReadAll(block.Body)
		if err != nil {
			t.Fatal(err)
		}
		samples = append(samples, packets)
	}
	rapid.Check(t, func(t *rapid.T) {
		packets := bytes.Clone(rapid.SampledFrom(samples).Draw(t, "key"))
		packets[rapid.IntRange(0, len(packets)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
		if r, err := recipients.Accept(string(packets), now); err == nil {
			if _, err := recipients.Load(r.Text, now); err != nil {
				t.Fatal(err)
			}
		}
	})
}
