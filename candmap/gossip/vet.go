package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// This file filters incoming messages before memberlist sees them. memberlist trusts whoever has the
// gossip key, and a panic in one of its goroutines would crash the daemon. So the filter decrypts each
// message first, and passes it on only if it has a form that genuine nodes send.

// Constants of memberlist's wire format. The first byte of each message is its type.
const (
	typePing         = 0
	typeIndirectPing = 1
	typeAck          = 2
	typeSuspect      = 3
	typeAlive        = 4
	typeDead         = 5
	typePushPull     = 6
	typeCompound     = 7
	typeUser         = 8
	typeEncrypt      = 10
	typeNack         = 11
	typeCRC          = 12
	typeError        = 13
	typeLabel        = 244
	crcHeader        = 5
	cryptoVersion    = 1 // memberlist's encryption version; 0 is for its releases without labels
	nonceSize        = 12
)

// Reasons to refuse a message. errNoKey also occurs when an honest node has missed a key rotation, so
// that error is logged but not counted as suspicious.
var (
	errNoKey  = errors.New("no gossip key of this node decrypts the message")
	errForm   = errors.New("the message has a form that no node sends")
	errTimers = errors.New("too many suspicions and indirect pings")
	errMemory = errors.New("other streams use all memory for messages")
)

// decrypt tries each key of ring on the memberlist message b, and returns the plaintext, which may be
// empty. It does not modify b.
func decrypt(ring *memberlist.Keyring, b, label []byte) ([]byte, error) {
	if len(b) < 1+nonceSize || b[0] != cryptoVersion {
		return nil, errForm
	}

	for _, key := range ring.GetKeys() {
		block, err := aes.NewCipher(key)
		if err != nil {
			continue // unreachable: the keyring has already validated its keys
		}
		gcm, err := cipher.NewGCM(block)
		if err != nil {
			continue
		}

		if plain, err := gcm.Open(nil, b[1:1+nonceSize], b[1+nonceSize:], label); err == nil {
			return plain, nil
		}
	}
	return nil, errNoKey
}

// vetForm is a function that reports whether a decrypted message is well-formed, and how many timers
// memberlist may start because of the message.
type vetForm func(plain []byte) (timers int, ok bool)

// vetMessage decrypts b, checks its form with vet, and applies the rate limit on messages that start
// timers. It returns nil if the message may be passed to memberlist.
func (t *transport) vetMessage(b, label []byte, vet vetForm) error {
	plain, err := decrypt(t.ring, b, label)
	if err != nil {
		return err
	}
	timers, ok := vet(plain)
	if !ok {
		return errForm
	}
	if timers > 0 && !t.timers.AllowN(time.Now(), timers) {
		return errTimers
	}
	return nil
}

// vetPacket validates a received UDP packet, and returns nil if it may be passed to memberlist.
func (t *transport) vetPacket(packet []byte) error {
	b, name, err := memberlist.RemoveLabelHeaderFromPacket(packet)
	if err != nil || name != label || len(packet) > maxPacket {
		return errForm
	}
	return t.vetMessage(b, []byte(label), vetPacketForm)
}

// vetPacketForm checks a decrypted packet. The packet must consist of an optional checksum, followed by
// either a single message or a compound of several messages.
func vetPacketForm(plain []byte) (timers int, ok bool) {
	if len(plain) >= crcHeader && plain[0] == typeCRC {
		plain = plain[crcHeader:]
	}
	if len(plain) > 0 && plain[0] == typeCompound {
		return vetParts(plain[1:])
	}
	return vetPart(plain)
}

// vetParts checks the body of a compound message, which consists of the number of parts, the length of
// each part, and the parts themselves.
func vetParts(b []byte) (timers int, ok bool) {
	if len(b) == 0 || b[0] == 0 || len(b) < 1+2*int(b[0]) {
		return 0, false
	}

	sizes, parts := b[1:1+2*int(b[0])], b[1+2*int(b[0]):]
	for ; len(sizes) > 0; sizes = sizes[2:] {
		n := int(binary.BigEndian.Uint16(sizes))
		if n > len(parts) {
			return 0, false
		}
		more, ok := vetPart(parts[:n])
		if !ok {
			return 0, false
		}

		timers += more
		parts = parts[n:]
	}
	return timers, len(parts) == 0
}

func vetPart(b []byte) (timers int, ok bool) {
	if len(b) == 0 {
		return 0, false
	}
	switch b[0] {
	case typeUser:
		return 0, true // an announcement; Gossip checks its size and signatures later
	case typePing, typeAck, typeNack, typeAlive, typeDead:
		return 0, isRecord(b[1:])
	case typeIndirectPing, typeSuspect:
		return 1, isRecord(b[1:])
	}
	return 0, false
}

func isRecord(b []byte) bool {
	_, rest, ok := readRecord(b)
	return ok && len(rest) == 0
}

// minStateSize is a lower bound for the encoded size, in bytes, of one member's state in a push/pull
// message. It limits how many members a message may claim to contain. The limit is needed because
// memberlist allocates 140 bytes for each claimed member, in addition to the member's variable-length
// data.
const minStateSize = 64

// vetStreamForm checks the decrypted message of a TCP stream, which may be a request or a response.
func vetStreamForm(plain []byte) (timers int, ok bool) {
	if len(plain) == 0 {
		return 0, false
	}
	switch plain[0] {
	case typePing, typeAck, typeError:
		return 0, isRecord(plain[1:])
	case typePushPull:
		return vetPushPull(plain[1:])
	}
	return 0, false
}

// vetPushPull checks that a push/pull message contains exactly as many members, and as many bytes of
// user state, as its header claims.
func vetPushPull(b []byte) (timers int, ok bool) {
	head, b, ok := readRecord(b)
	if !ok || head.nodes > uint64(len(b)/minStateSize) {
		return 0, false
	}

	for range head.nodes {
		var member record
		if member, b, ok = readRecord(b); !ok {
			return 0, false
		}
		if member.state != uint64(memberlist.StateAlive) {
			timers++
		}
	}

	return timers, head.userStateLen == uint64(len(b))
}

// receive reads and validates the stream's only message, which consists of a header, a size and the
// encrypted data.
func (s *stream) receive() ([]byte, error) {
	msg, err := s.readHead()
	if err != nil {
		return nil, err
	}

	var size [4]byte
	if _, err := io.ReadFull(s.Conn, size[:]); err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(size[:])
	if length == 0 || length > maxStream {
		return nil, fmt.Errorf("read from %s: a length of %d bytes: %w", s.RemoteAddr(), length, errForm)
	}

	msg = append(msg, size[:]...)
	body := len(msg)
	if msg, err = s.appendBody(msg, int(length)); err != nil {
		return nil, err
	}

	return msg, s.t.vetMessage(msg[body:], slices.Concat([]byte{typeEncrypt}, size[:], []byte(label)), vetStreamForm)
}

// readHead reads and checks the header of the stream's message: the memberlist label, which is present
// only if the peer opened the stream, and the message type.
func (s *stream) readHead() ([]byte, error) {
	want := []byte{typeEncrypt}
	if s.peer.IsValid() {
		want = slices.Concat([]byte{typeLabel, byte(len(label))}, []byte(label), want)
	}
	head := make([]byte, len(want))
	if _, err := io.ReadFull(s.Conn, head); err != nil {
		return nil, err
	}
	if !slices.Equal(head, want) {
		return nil, errForm
	}
	return head, nil
}
