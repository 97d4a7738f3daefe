package gossip_test

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
)

// FuzzWire sends a stream and a packet through the filter and memberlist of a running node, and
// answers the streams that the node opens. If sealed is true, all three are encrypted with the
// gossip key. The node must go on working.
func FuzzWire(f *testing.F) {
	beacon := ct.Beacon(ct.Map(1, 2, 3), ct.Epoch0, 1, 2).Encode()
	source := []field{text("SourceAddr", string(ct.Addr(2).AsSlice())), number("SourcePort", 1813), text("SourceNode", ct.NodeID(2).String())}
	ping := encodeMessage(msgPing, append(source, number("SeqNo", 1), text("Node", ct.NodeID(1).String()))...)
	indirect := encodeMessage(msgIndirectPing, append(source, text("Target", string(ct.Addr(1).AsSlice())), append(encodeText("Nack"), 0xc3))...)
	ack := encodeMessage(msgAck, number("SeqNo", 1), text("Payload", ""))
	members := encodePushPull(beacon, encodeMember(1), encodeMember(2, text("Meta", "\x01")), encodeMember(3))
	for _, seed := range [][3][]byte{
		{nil, nil, nil},
		{ping, ping, ack},
		{members, indirect, members},
		{members, append([]byte{msgUser}, beacon...), encodeMessage(msgError, text("Error", "no"))},
		{members, encodeCompound(ack, encodeMessage(msgNack, number("SeqNo", 1)), encodeAccusation(msgSuspect, 3, 1), encodeAccusation(msgDead, 2, 1)), ack},
		{members, append([]byte{msgCRC, 0, 0, 0, 0}, encodeCompound(encodeAlive(1, number("Incarnation", 9)), encodeAccusation(msgDead, 1, math.MaxUint32))...), ping},
		{encodePushPull(nil, encodeMember(1, number("State", 3)), encodeMember(2, number("State", 1))), encodeAlive(2, text("Vsn", "\x01\x05\x02")), nil},
		{encodePushPull(nil, encodeMember(2, text("Vsn", "\x01\x05\x02\x00\x00"))), encodeAlive(1, text("Addr", "abc")), pull(1<<20, 0, nil)},
		{encodeMessage(msgCompress, number("Algo", 0), text("Buf", "")), encodeCompound(encodeCompound(), nil), {msgUser}},
	} {
		f.Add(true, seed[0], seed[1], seed[2])
	}
	f.Add(false, []byte("\xf4\x011\x0a\x00\x00\x00\x01\x01"), []byte("\xf4\x011\x00"), []byte("\x0a\x00\x00\x00\x01\x00"))
	f.Fuzz(func(t *testing.T, sealed bool, request, packet, answer []byte) {
		inBubble(t, 3, func(fl *fleet) {
			if sealed {
				request, packet, answer = framed(t, request), fl.sealPacket(mendChecksum(packet)), fl.sealAnswer(answer)
			}
			fl.answerStreams(answer)
			p := fl.start(1)
			fl.until("the node gossips", time.Minute, func() bool { return alive(p) > 0 })
			fl.sendStream(request)
			fl.sendPacket(packet)
			time.Sleep(10 * time.Second) // why-sleep: virtual time, for joins and probes
			if !fl.answersPing() {
				fl.t.Error("the node answers no ping")
			}
			if !slices.ContainsFunc(p.Members(), func(m gossip.Member) bool { return m.Addr == gossipAddr(1) && m.State == gossip.StateAlive }) {
				fl.t.Errorf("the node is not among its members: %v", p.Members())
			}
		})
	})
}

// mendChecksum returns a message whose checksum, if it has one, is right.
func mendChecksum(plain []byte) []byte {
	if len(plain) < 5 || plain[0] != msgCRC {
		return plain
	}
	return append(binary.BigEndian.AppendUint32([]byte{msgCRC}, crc32.ChecksumIEEE(plain[5:])), plain[5:]...)
}
