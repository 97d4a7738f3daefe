package gossip

import (
	"bytes"
	"sync"

	"rolekey/internal/task"
)

// mailbox queues received messages without ever blocking memberlist. It is small and returns the newest
// message first. When it is full, it drops the oldest one, because messages do not depend on each other
// and a newer one is more useful.
type mailbox struct {
	ready chan struct{} // signals the reader that msgs may be non-empty

	mu   sync.Mutex
	msgs [][]byte // oldest first
}

func newMailbox() *mailbox { return &mailbox{ready: make(chan struct{}, 1)} }

// putResult tells what put did with a message.
type putResult int

const (
	putTaken putResult = iota
	putEvicted
	putAgain
)

// put queues a copy of msg.
func (m *mailbox) put(msg []byte) putResult {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, waiting := range m.msgs {
		if bytes.Equal(waiting, msg) {
			return putAgain
		}
	}

	result := putTaken
	if len(m.msgs) == maxWaiting {
		m.msgs = append(m.msgs[:0], m.msgs[1:]...)
		result = putEvicted
	}
	m.msgs = append(m.msgs, bytes.Clone(msg))

	task.Poke(m.ready)
	return result
}

// pop removes and returns the newest message, nil if there is none.
func (m *mailbox) pop() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := len(m.msgs) - 1
	if last < 0 {
		return nil
	}
	msg := m.msgs[last]
	m.msgs[last] = nil
	m.msgs = m.msgs[:last]
	return msg
}
