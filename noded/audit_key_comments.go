package noded

import (
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

const (
	// maxComments is the number of keys whose comments are kept. It leaves room for as many removed keys as there
	// can be present ones.
	maxComments = 2 * rpc.MaxRootKeys

	// commentPatience is how long after the request for a read of the key files a lookup still waits for that read.
	commentPatience = 100 * time.Millisecond

	// lookupPause is the least time between two reads that lookups of unknown keys request. Keys from a source that
	// noded cannot list stay unknown, however often they log in.
	lookupPause = time.Second
)

// keyComments holds the comments of the unmanaged keys, and the requests to read the key files again, which
// member.auditUnmanagedKeys serves. Its methods may be called concurrently.
type keyComments struct {
	wake chan struct{} // gets a value for each request
	read task.Bell     // rings after each read

	mu        sync.Mutex
	comments  map[string]keyComment // keyed by fingerprint
	requested uint64                // the number of requests
	served    uint64                // the number of requests that preceded the last finished read
	waiting   time.Time             // since when requests have been waiting without a finished read
	lookedUp  time.Time             // when a lookup last requested a read
}

type keyComment struct {
	text string
	seen time.Time // the time of the last read that found the key
}

func newKeyComments() *keyComments {
	return &keyComments{wake: make(chan struct{}, 1), comments: map[string]keyComment{}}
}

// requestRead asks for a read of the key files, and returns at once.
func (c *keyComments) requestRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addRequest()
}

func (c *keyComments) addRequest() {
	if c.served == c.requested {
		c.waiting = time.Now()
	}
	c.requested++
	task.Poke(c.wake)
}

// beginRead returns the number of requests that a read serves if it begins after the call.
func (c *keyComments) beginRead() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requested
}

// endRead records the keys that a read has found. served is the result of beginRead.
func (c *keyComments) endRead(served uint64, keys []rpc.RootKey) {
	defer c.read.Ring()
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	c.served = served
	c.waiting = now
	for _, k := range slices.Backward(keys) { // sshd uses the first line that has the key
		c.comments[sshkeys.Fingerprint(k.Key)] = keyComment{k.Comment, now}
	}

	if excess := len(c.comments) - maxComments; excess > 0 {
		byAge := func(a, b string) int { return c.comments[a].seen.Compare(c.comments[b].seen) }
		for _, fingerprint := range slices.SortedFunc(maps.Keys(c.comments), byAge)[:excess] {
			delete(c.comments, fingerprint)
		}
	}
}

// find returns the comment of the key with the given fingerprint, or "".
//
// A login can follow the addition of its key before noded has read the file. So for an unknown key, find requests a
// read, and gives it commentPatience. That time counts from the oldest waiting request, so a disk that hangs delays
// all lookups together by no more than that.
func (c *keyComments) find(fingerprint string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if comment, isKnown := c.comments[fingerprint]; isKnown {
		return comment.text
	}

	if time.Since(c.lookedUp) >= lookupPause {
		c.lookedUp = time.Now()
		c.addRequest()
	}

	deadline := c.waiting.Add(slack.Add(commentPatience))
	for awaited := c.requested; c.served < awaited && time.Now().Before(deadline); {
		read := c.read.Wait()
		c.mu.Unlock()
		select {
		case <-read:
		case <-time.After(time.Until(deadline)):
		}
		c.mu.Lock()
	}
	return c.comments[fingerprint].text
}
