package memnet

import (
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferSize is the maximum number of unread bytes that are buffered in each direction of a connection.
const bufferSize = 4 << 20

// segment is a chunk of stream data in transit. The field ready is the time at which the data becomes
// readable. A segment that has err instead of data terminates the stream with that error.
type segment struct {
	data  []byte
	err   error
	ready time.Time
}

// half is one direction of a connection: a buffer that one host writes to and the other reads from.
type half struct {
	net              *Network
	sender, receiver *Host
	from, to         netip.Addr

	mu       sync.Mutex
	changed  chan struct{} // closed and replaced whenever the other fields guarded by mu change
	queue    []segment
	size     int
	writeErr error // if not nil, the error that all further writes return
	readErr  error // if not nil, the error that all further reads return
	// gone is the error that writes return after the reader has closed its end. Writes do not see it
	// while the link from the reader back to the writer is blocked.
	gone          error
	readDeadline  time.Time
	writeDeadline time.Time
}

func newHalf(from, to *Host) *half {
	return &half{net: from.net, sender: from, receiver: to, from: from.addr, to: to.addr, changed: make(chan struct{})}
}

// wake wakes all waiting goroutines. The caller holds mu.
func (h *half) wake() {
	close(h.changed)
	h.changed = make(chan struct{})
}

// set changes fields under the lock and wakes the waiters.
func (h *half) set(edit func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	edit()
	h.wake()
}

// wait releases h.mu and blocks until h or the network's links change, or until the earliest of the
// given times. Zero times are ignored. wait locks h.mu again before it returns.
func (h *half) wait(l *links, times ...time.Time) {
	changed := h.changed
	h.mu.Unlock()
	defer h.mu.Lock()

	var timeout <-chan time.Time
	if first := earliest(times); !first.IsZero() {
		timer := time.NewTimer(time.Until(first))
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-changed:
	case <-l.changed:
	case <-timeout:
	}
}

func earliest(times []time.Time) (first time.Time) {
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}

func passed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// Read returns data that has arrived, and waits if there is none.
func (h *half) Read(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for {
		links := h.net.links.Load()
		if h.readErr != nil {
			return 0, h.readErr
		}
		if passed(h.readDeadline) {
			return 0, os.ErrDeadlineExceeded
		}

		var next time.Time
		if len(h.queue) > 0 && !links.blocks(h.from, h.to) {
			if next = h.queue[0].ready; !time.Now().Before(next) {
				return h.take(p)
			}
		}

		if len(p) == 0 {
			return 0, nil
		}
		h.wait(links, h.readDeadline, next)
	}
}

// take moves the data that has arrived from the queue into p. If the queue starts with the end of the
// stream, it returns that segment's error instead.
func (h *half) take(p []byte) (n int, err error) {
	if err := h.queue[0].err; err != nil {
		return 0, err
	}

	now := time.Now()
	for n < len(p) && len(h.queue) > 0 && h.queue[0].err == nil && !now.Before(h.queue[0].ready) {
		s := &h.queue[0]
		k := copy(p[n:], s.data)
		n += k
		if s.data = s.data[k:]; len(s.data) == 0 {
			h.queue = h.queue[1:]
		}
	}

	h.size -= n
	h.wake()
	return n, nil
}

// Write sends p, and waits while the buffer is full.
func (h *half) Write(p []byte) (n int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for {
		links := h.net.links.Load()
		if err := h.writeError(links); err != nil {
			return n, err
		}

		if room := bufferSize - h.size; room > 0 && n < len(p) {
			k := min(room, len(p)-n)
			h.push(links, segment{data: append([]byte(nil), p[n:n+k]...)})
			n += k
		}
		if n == len(p) {
			return n, nil
		}
		h.wait(links, h.writeDeadline)
	}
}

func (h *half) writeError(l *links) error {
	switch {
	case h.writeErr != nil:
		return h.writeErr
	case passed(h.writeDeadline):
		return os.ErrDeadlineExceeded
	case h.gone != nil && !l.blocks(h.to, h.from):
		return h.gone
	}
	return nil
}

// push queues a segment and computes its arrival time, which is never earlier than that of the previous
// segment. The caller must hold h.mu.
func (h *half) push(l *links, s segment) {
	s.ready = l.stream(h.sender, h.receiver, len(s.data))
	if len(h.queue) > 0 {
		if last := h.queue[len(h.queue)-1].ready; s.ready.Before(last) {
			s.ready = last
		}
	}
	h.queue = append(h.queue, s)
	h.size += len(s.data)
	h.wake()
}

// finish closes the writing side. The reader gets io.EOF after the data already written, and further
// writes return err.
func (h *half) finish(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	ended := h.writeErr != nil
	h.writeErr = err
	if ended {
		h.wake()
		return
	}
	h.push(h.net.links.Load(), segment{err: io.EOF})
}

// reset terminates the stream with ECONNRESET for the reader. Data that has not arrived yet is dropped,
// as if the sender's buffer had been lost.
func (h *half) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()

	links := h.net.links.Load()
	h.writeErr = net.ErrClosed
	arrived := h.queue[:0:0]
	now := time.Now()
	for _, s := range h.queue {
		if !links.blocks(h.from, h.to) && !now.Before(s.ready) && s.err == nil {
			arrived = append(arrived, s)
		}
	}
	h.queue, h.size = arrived, 0
	for _, s := range arrived {
		h.size += len(s.data)
	}

	h.push(links, segment{err: syscall.ECONNRESET})
}

// leave closes the reading side. Further writes return err, except while the link back to the writer is
// blocked.
func (h *half) leave(err error) {
	h.set(func() {
		h.readErr = net.ErrClosed
		if h.gone == nil {
			h.gone = err
		}
	})
}

// abort makes both reads and writes fail with err immediately, regardless of latency and partitions.
func (h *half) abort(err error) {
	h.set(func() {
		if h.writeErr == nil {
			h.writeErr = err
		}
		if h.readErr == nil {
			h.readErr = err
		}
	})
}
