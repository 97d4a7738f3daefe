package gossip_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/candmap/gossip"
)

// Each stream is refused as a request, and as the answer to a request of the node.
func TestAuthenticStreamsOfOtherFormsAreRefused(t *testing.T) {
	for name, plain := range map[string][]byte{
		"empty":            nil,
		"only a type":      {msgPing},
		"a list":           {msgPing, 0x91, 1},
		"an unknown field": encodeMessage(msgPing, number("Other", 1)),
		"an empty name":    encodeMessage(msgPing, number("", 1)),
		"large metadata":   encodePushPull(nil, encodeMember(2, text("Meta", strings.Repeat("m", 60000)))),
		"a long name":      encodePushPull(nil, encodeMember(2, text("Name", strings.Repeat("n", 60000)))),
		"a long address":   encodePushPull(nil, encodeMember(1, text("Addr", strings.Repeat("a", 17)))),
		"many versions":    encodePushPull(nil, encodeMember(2, text("Vsn", strings.Repeat("\x01", 60000)))),
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 2, func(fl *fleet) {
				fl.answerStreams(fl.sealAnswer(plain))
				p := fl.start(1)
				fl.until("the answer is refused", time.Minute, func() bool { return p.Stats().Streams == 1 })
				if answer := fl.sendStream(framed(t, plain)); len(answer) > 0 || p.Stats().Streams != 2 {
					t.Errorf("an answer of %d bytes, %+v", len(answer), p.Stats())
				}
				if !fl.answersPing() {
					t.Error("the node answers no ping")
				}
			})
		})
	}
}

func TestAuthenticPacketsOfOtherFormsAreRefused(t *testing.T) {
	inBubble(t, 2, func(fl *fleet) {
		p := fl.start(1)
		fl.until("the node gossips", time.Minute, func() bool { return alive(p) > 0 })
		for name, plain := range map[string][]byte{
			"empty":             nil,
			"only a checksum":   {msgCRC, 0, 0, 0, 0},
			"an empty compound": encodeCompound(),
			"an empty part":     encodeCompound(nil),
			"a nested compound": encodeCompound(encodeCompound(encodeAlive(2))),
			"a push/pull":       encodePushPull(nil),
			"large metadata":    encodeAlive(2, text("Meta", strings.Repeat("m", 513))),
			"a list":            {msgIndirectPing, 0x90},
		} {
			before := p.Stats().Packets
			fl.sendPacket(fl.sealPacket(plain))
			fl.until(name+" is refused", time.Second, func() bool { return p.Stats().Packets == before+1 })
		}
	})
}

// A node that missed a change of the key is no attacker, but the log must explain its silence.
func TestUnknownKeyIsLoggedAndNotSuspicious(t *testing.T) {
	inBubble(t, 2, func(fl *fleet) {
		p := fl.start(1, func(c *gossip.Config) { c.Key = secret(8) })
		fl.until("the node gossips", time.Minute, func() bool { return alive(p) > 0 })
		fl.sendPacket(fl.sealPacket(encodeAlive(2)))
		if fl.answersPing() {
			t.Error("the node answers a ping with another key")
		}
		fl.until("both are logged", time.Second, func() bool { return fl.logs.FilterMessageSnippet("no gossip key").Len() == 2 })
		if s := p.Stats(); s.Packets+s.Streams > 0 {
			t.Errorf("%+v", s)
		}
	})
}

// A frozen node accepts connections and does not answer, and one that dies may send half a message.
func TestBrokenStreamsAreNotSuspicious(t *testing.T) {
	inBubble(t, 2, func(fl *fleet) {
		fl.answerStreams(nil)
		p := fl.start(1)
		fl.until("the node gossips", time.Minute, func() bool { return alive(p) > 0 })
		ping := framed(t, encodeMessage(msgPing, number("SeqNo", 1)))
		fl.sendStream(ping[:len(ping)/2])
		if s := p.Stats(); s.Streams > 0 {
			t.Errorf("%+v", s)
		}
	})
}

// memberlist keeps a timer for minutes for each suspicion, even if the node refutes it at once.
func TestSuspicionsAreBounded(t *testing.T) {
	inBubble(t, 3, func(fl *fleet) {
		p := fl.start(1)
		fl.until("the node gossips", time.Minute, func() bool { return alive(p) > 0 })
		const streams, each = 10, 1000
		for s := range uint32(streams) {
			var members [][]byte
			for i := range uint32(each) {
				incarnation := number("Incarnation", 1+s*each+i)
				members = append(members, encodeMember(3, incarnation), encodeMember(3, incarnation, number("State", 1)))
			}
			fl.sendStream(framed(t, encodePushPull(nil, members...)))
		}
		if refused := p.Stats().Streams; refused != streams-4 {
			t.Errorf("%d of %d streams were refused", refused, streams)
		}
		if len(fl.sendStream(framed(t, encodePushPull(nil, encodeMember(2))))) == 0 {
			t.Error("a push/pull without suspicions is refused")
		}
	})
}

// lateHolder calls hook while memberlist starts: it listens already, and has not registered the node.
type lateHolder struct {
	gossip.Holder
	hook func()
}

func (h lateHolder) View() *candmap.View {
	if pc, _, _, _ := runtime.Caller(1); strings.HasSuffix(runtime.FuncForPC(pc).Name(), ".NodeMeta") {
		h.hook()
	}
	return h.Holder.View()
}

// If memberlist first hears of its own node from a peer, it drops the node, and panics when it leaves.
func TestMessageDuringStartChangesNothing(t *testing.T) {
	inBubble(t, 2, func(fl *fleet) {
		hooked := make(chan struct{})
		p := fl.start(1, func(c *gossip.Config) {
			c.Holder = lateHolder{c.Holder, func() {
				fl.sendPacket(fl.sealPacket(encodeAlive(1, text("Addr", string(ct.Addr(2).AsSlice())))))
				time.Sleep(time.Second) // why-sleep: virtual time, in which the packet arrives
				close(hooked)
			}}
		})
		<-hooked
		time.Sleep(time.Minute) // why-sleep: virtual time, until memberlist has dropped the dead
		if alive(p) != 1 {
			t.Errorf("members: %v", p.Members())
		}
	})
}
