package keysearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// The budget of a search in other accounts.
const (
	accountTime    = 500 * time.Millisecond
	accountsTime   = 2 * time.Second
	accountsAtOnce = 8
	maxBlocked     = 64 // reads that have not returned; each holds a thread. Privileged accounts get as many more
	keysOfAccount  = 16
	maxNamed       = 5 // accounts in a note
	// maxAge is how long a result is used unless the master asks for a new one. Reading homes may mount them.
	maxAge = time.Hour
)

// Query says what to look for in other accounts.
type Query struct {
	Paths paths.Layout
	Root  sshkeys.Account
	// ListFiles returns an account's key files. It may block.
	ListFiles   func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error)
	Lost        Lost
	IsPersonKey func(cluster.SSHKey) bool
	Connections []rpc.AccountKey // the open ones, without their privileges
	Again       bool
}

// Accounts searches the key files of other accounts than root's. The zero value is ready to use.
type Accounts struct {
	mu       sync.Mutex
	searched time.Time
	latest   [2]string // the lost keys of a person and of a node that were the latest then
	found    []rpc.AccountKey
	notes    []string

	readingMu sync.Mutex
	reading   map[string]bool // accounts whose files are being read
}

// Search returns the lost keys that other accounts have, and what was not searched. It also
// returns some other keys of privileged accounts, which may have been revoked before this node joined.
func (s *Accounts) Search(ctx context.Context, q Query) (found []rpc.AccountKey, notes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rights := readPrivileges(q.Paths)
	accounts, lost, ofPerson := rights.listAccounts(q.Paths, q.Root), map[string]bool{}, map[string]bool{}
	var latest [2]string
	for i, keys := range [][]cluster.SSHKey{q.Lost.People, q.Lost.Nodes} {
		for _, k := range keys {
			print := k.Fingerprint()
			lost[print], ofPerson[print], latest[i] = true, i == 0, cmp.Or(latest[i], print)
		}
	}
	if q.Again || latest != s.latest || time.Since(s.searched) > maxAge {
		s.found, s.notes = s.searchFiles(ctx, q, accounts, lost)
		s.searched, s.latest = time.Now(), latest
	}
	found, notes = slices.Clone(s.found), s.notes
	for _, c := range q.Connections {
		c.Privilege = rights.describeAccount(sshkeys.Account{Name: c.Account, UID: -1, GID: -1}).privilege
		if i := slices.IndexFunc(accounts, func(a account) bool { return a.Name == c.Account }); i >= 0 {
			c.Privilege = accounts[i].privilege
		}
		found = append(found, c)
	}
	rank := func(k rpc.AccountKey) int {
		return 4*rankFirst(lost[k.Key]) + 2*rankFirst(k.Privilege != "") + rankFirst(ofPerson[k.Key])
	}
	slices.SortStableFunc(found, func(a, b rpc.AccountKey) int { return rank(a) - rank(b) })
	if len(found) > rpc.MaxAccountKeys && lost[found[rpc.MaxAccountKeys].Key] {
		notes = append(slices.Clip(notes), fmt.Sprintf("only %d of the keys in other accounts are listed", rpc.MaxAccountKeys))
	}
	return found[:min(len(found), rpc.MaxAccountKeys)], notes
}

func rankFirst(first bool) int {
	if first {
		return 0
	}
	return 1
}

// searchFiles keeps what the last search found in the accounts that it cannot read.
func (s *Accounts) searchFiles(ctx context.Context, q Query, accounts []account, lost map[string]bool) (found []rpc.AccountKey, notes []string) {
	limit, cancel := slack.WithTimeout(ctx, accountsTime)
	defer cancel()
	search := func(a account) ([]rpc.AccountKey, error) {
		// sshd's answer serves later searches, even if it is too late for this one.
		return s.readWithinLimit(limit, a, func() ([]rpc.AccountKey, error) { return readAccount(context.WithoutCancel(ctx), q, a, lost) })
	}
	var missed []string
	var why error
	for _, a := range task.Collect(accounts, accountsAtOnce, search) {
		if found = append(found, a.Value...); a.Err == nil {
			continue
		}
		missed, why = append(missed, a.Item.Name), cmp.Or(why, a.Err)
		for _, k := range s.found {
			if k.Account == a.Item.Name && k.Privilege != "" && len(a.Value) == 0 {
				found = append(found, k)
			}
		}
	}
	if len(missed) > maxNamed {
		missed = append(missed[:maxNamed], fmt.Sprintf("and %d more", len(missed)-maxNamed))
	}
	if why != nil {
		notes = []string{fmt.Sprintf("the key files of these accounts were not searched: %s (%v)", strings.Join(missed, ", "), why)}
	}
	return found, notes
}

var errNoAnswer = errors.New("reading takes too long")

// readWithinLimit gives up on a read that blocks, as on a dead NFS server. It begins no other one for
// that account until it has returned.
func (s *Accounts) readWithinLimit(ctx context.Context, a account, read func() ([]rpc.AccountKey, error)) ([]rpc.AccountKey, error) {
	if ctx.Err() != nil || !s.beginReading(a) {
		return nil, errNoAnswer
	}
	ctx, cancel := slack.WithTimeout(ctx, accountTime)
	defer cancel()
	var found []rpc.AccountKey
	done := make(chan error, 1)
	go func() {
		err := task.Contain(func() (err error) { found, err = read(); return err })
		s.endReading(a.Name)
		done <- err
	}()
	select {
	case err := <-done:
		return found, err
	case <-ctx.Done():
		return nil, errNoAnswer
	}
}

func (s *Accounts) beginReading(a account) bool {
	s.readingMu.Lock()
	defer s.readingMu.Unlock()
	if s.reading[a.Name] || len(s.reading) >= 2*maxBlocked || len(s.reading) >= maxBlocked && a.privilege == "" {
		return false
	}
	if s.reading == nil {
		s.reading = map[string]bool{}
	}
	s.reading[a.Name] = true
	return true
}

func (s *Accounts) endReading(name string) {
	s.readingMu.Lock()
	defer s.readingMu.Unlock()
	delete(s.reading, name)
}

// readAccount returns the first line of each key: all lost ones, and some others, people's first.
func readAccount(ctx context.Context, q Query, a account, lost map[string]bool) (found []rpc.AccountKey, err error) {
	files, err := q.ListFiles(ctx, a.Account, a.groups)
	var ofPeople, others []rpc.AccountKey
	seen := map[string]bool{}
	for _, file := range files {
		text, readErr := readRegular(file)
		err = cmp.Or(err, readErr)
		for _, line := range (sshkeys.Owner{}).ListForeignKeys(text, time.Local) {
			k := rpc.AccountKey{Account: a.Name, Key: line.Key.Fingerprint(), File: file, Line: line.Line, Privilege: a.privilege}
			if seen[k.Key] || line.Refuses || line.HasExpired(time.Now()) {
				continue
			}
			switch seen[k.Key] = true; {
			case lost[k.Key]:
				found = append(found, k)
			case q.IsPersonKey(line.Key):
				ofPeople = append(ofPeople, k)
			case a.privilege != "":
				others = append(others, k)
			}
		}
	}
	others = append(ofPeople, others...)
	return append(found, others[:min(len(others), keysOfAccount)]...), err
}
