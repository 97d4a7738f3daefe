package noded

import (
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/rpc"
	"rolekey/sshkeys"
)

const (
	// maxComments is the number of keys whose comments are kept. It leaves room for as many removed keys as there
	// can be present ones.
	maxComments = 2 * rpc.MaxRootKeys

	// missPause is the least time between two reads of the key files that lookups of unknown keys cause. Keys from a
	// source that noded cannot list stay unknown, however often they log in.
	missPause = time.Second
)

// keyComments holds the comments of the present and the most recently removed unmanaged keys. Its methods may be
// called concurrently. The zero value is ready to use.
type keyComments struct {
	mu       sync.Mutex
	comments map[string]keyComment // keyed by fingerprint
	missed   time.Time             // when find last asked for a read
}

type keyComment struct {
	text string
	seen time.Time // the time of the last read that found the key
}

// add records the keys that a read of the key files has found.
func (c *keyComments) add(keys []rpc.RootKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.comments == nil {
		c.comments = map[string]keyComment{}
	}

	now := time.Now()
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

// find returns the comment of the key with the given fingerprint, or "". needsRead is true if the key is unknown,
// and no other lookup has had that result within missPause.
func (c *keyComments) find(fingerprint string) (text string, needsRead bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	comment, isKnown := c.comments[fingerprint]
	if isKnown || time.Since(c.missed) < missPause {
		return comment.text, false
	}
	c.missed = time.Now()
	return "", true
}
