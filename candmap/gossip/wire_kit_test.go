package gossip_test

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// Types of memberlist's messages.
const (
	msgPing, msgIndirectPing, msgAck, msgSuspect, msgAlive, msgDead = 0, 1, 2, 3, 4, 5
	msgCompound, msgUser, msgCompress, msgNack, msgCRC, msgError    = 7, 8, 9, 11, 12, 13
)

// field is an encoded name and its value.
type field []byte

func encodeText(s string) []byte {
	if len(s) < 32 {
		return append([]byte{0xa0 | byte(len(s))}, s...)
	}
	return append(binary.BigEndian.AppendUint16([]byte{0xda}, uint16(len(s))), s...)
}

func text(name, value string) field { return append(encodeText(name), encodeText(value)...) }

func number(name string, value uint32) field {
	return binary.BigEndian.AppendUint32(append(encodeText(name), 0xce), value)
}

func encodeRecord(fields ...field) []byte {
	return append([]byte{0x80 | byte(len(fields))}, slices.Concat(fields...)...)
}

func encodeMessage(kind byte, fields ...field) []byte {
	return append([]byte{kind}, encodeRecord(fields...)...)
}

func encodeCompound(parts ...[]byte) []byte {
	b := []byte{msgCompound, byte(len(parts))}
	for _, p := range parts {
		b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
	}
	return append(b, slices.Concat(parts...)...)
}

// describeNode returns the fields that say that node n is alive. nameField is "Node" in a packet,
// and "Name" in a push/pull. Of two fields with one name, the later one counts.
func describeNode(nameField string, n int, more ...field) []field {
	return append([]field{
		text(nameField, ct.NodeID(n).String()), text("Addr", string(ct.Addr(n).AsSlice())),
		number("Port", uint32(cluster.DefaultPorts.Gossip)), number("Incarnation", 1), text("Vsn", "\x01\x05\x02\x00\x00\x00"),
	}, more...)
}

func encodeAlive(n int, more ...field) []byte {
	return encodeMessage(msgAlive, describeNode("Node", n, more...)...)
}

func encodeMember(n int, more ...field) []byte {
	return encodeRecord(describeNode("Name", n, more...)...)
}

func encodePushPull(state []byte, members ...[]byte) []byte {
	return pull(uint32(len(members)), uint32(len(state)), append(slices.Concat(members...), state...))
}

// encodeAccusation returns a message that node 2 suspects node n, or knows that it is dead.
func encodeAccusation(kind byte, n int, incarnation uint32) []byte {
	return encodeMessage(kind, number("Incarnation", incarnation), text("Node", ct.NodeID(n).String()), text("From", ct.NodeID(2).String()))
}

func gossipAddr(n int) netip.AddrPort {
	return netip.AddrPortFrom(ct.Addr(n), cluster.DefaultPorts.Gossip)
}

// sealPacket returns the bytes of a packet with this message.
func (fl *fleet) sealPacket(plain []byte) []byte {
	return slices.Concat([]byte{244, 1, '1'}, lock(fl.t, plain, []byte("1")))
}

// sendPacket sends bytes from the host of node 2 to node 1.
func (fl *fleet) sendPacket(packet []byte) {
	from, err := fl.net.Host(ct.Addr(2)).ListenPacket(netip.AddrPortFrom(ct.Addr(2), 0))
	if err != nil {
		fl.t.Fatal(err)
	}
	defer from.Close()
	_, _ = from.WriteTo(packet, net.UDPAddrFromAddrPort(gossipAddr(1))) // it may be too large for UDP
}

// sendStream sends bytes from the host of node 2 to node 1, and returns the answer.
func (fl *fleet) sendStream(request []byte) []byte {
	conn, err := fl.net.Host(ct.Addr(2)).Dial(fl.t.Context(), gossipAddr(1))
	if err != nil {
		fl.t.Fatal(err)
	}
	defer conn.Close()
	go func() { _, _ = conn.Write(request) }()
	answer, _ := io.ReadAll(conn) // a refusal may reset the connection
	return answer
}

// answerStreams plays node 2, which answers every stream with these bytes.
func (fl *fleet) answerStreams(answer []byte) {
	l, err := fl.net.Host(ct.Addr(2)).Listen("tcp", gossipAddr(2))
	if err != nil {
		fl.t.Fatal(err)
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write(answer)
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
}

// sealAnswer returns the bytes of an answer with this message. Answers have no label.
func (fl *fleet) sealAnswer(plain []byte) []byte { return framed(fl.t, plain)[3:] }

// answersPing reports whether node 1 answers a ping over a stream.
func (fl *fleet) answersPing() bool {
	return len(fl.sendStream(framed(fl.t, encodeMessage(msgPing, number("SeqNo", 1))))) > 0
}
