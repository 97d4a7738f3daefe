package keysearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/unchecked"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// The budget of a search in other accounts.
const (
	accountTime    = 500 * time.Millisecond // after which the next account is begun
	accountsTime   = 3 * time.Second
	accountsAtOnce = 8
	maxBlocked     = 64 // reads that have not returned; each holds a thread. Privileged accounts get as many more
	keysOfAccount  = 16 // limit for the keys of present people, and again for unknown keys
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
	Connections []rpc.AccountKey // the open ones, without their privileges; an empty key or account is not known
	Again       bool
}

// Accounts searches the key files of other accounts than root's. The zero value is ready to use.
type Accounts struct {
	mu       sync.Mutex
	searched time.Time
	lost     map[string]bool    // the keys that the last search looked for
	contents map[string]content // by account

	authorities atomic.Pointer[map[string]cluster.Digest] // by privileged account
	files       readers[content]
	homes       readers[[]os.DirEntry]
}

// content is what the key files of one account have.
type content struct {
	keys        []rpc.AccountKey // without their privileges
	authorities cluster.Digest   // of the keys in lines with cert-authority; zero without such a line
	authority   rpc.AccountKey   // the first line with cert-authority
	privilege   string           // the account's privilege when it was read, which decides whether unknown keys are kept
	err         error            // why there may be more
}

// Found is the result of a search in other accounts.
type Found struct {
	// Keys has the lost keys, and then some other keys of privileged accounts, which may have been
	// revoked before this node joined, or belong to a machine that has lost its role.
	Keys      []rpc.AccountKey
	Unchecked []unchecked.Check
}

// AddSources adds the cert-authority lines that the last search found in privileged accounts to root's
// other sources of keys. It waits for no search.
func (s *Accounts) AddSources(r *rpc.RootKeysReply) {
	found := s.authorities.Load()
	if found == nil {
		return
	}
	for i, name := range slices.Sorted(maps.Keys(*found)) {
		r.OtherKeys = true
		r.SourcesDigest = cluster.DigestOf(fmt.Appendln(nil, r.SourcesDigest, name, (*found)[name]))
		if i < maxNamed {
			r.Sources = append(r.Sources, "sshd also accepts certificates for the account "+name+", which can become root (cert-authority)")
		}
	}
}

// Search looks for lost keys in other accounts. It always reads those that it could not read last time.
func (s *Accounts) Search(ctx context.Context, q Query) Found {
	s.mu.Lock()
	defer s.mu.Unlock()

	ctx, cancel := slack.WithTimeout(ctx, accountsTime)
	defer cancel()

	rights := readPrivileges(q.Paths)
	accounts := rights.listAccounts(q.Root)
	if rights.hasDirectory {
		accounts = append(accounts, s.guessDirectoryAccounts(ctx, rights)...)
	}
	s.updateContents(ctx, q, accounts)

	var out Found
	authorities := map[string]cluster.Digest{}
	privilegeOf := map[string]string{}
	var unread, certified []unchecked.Check
	for _, a := range accounts {
		c := s.contents[a.Name]
		out.Keys = append(out.Keys, c.keys...)
		privilegeOf[a.Name] = a.privilege

		hasAuthority := c.authorities != (cluster.Digest{})
		if hasAuthority && a.privilege != "" {
			authorities[a.Name] = c.authorities
		}
		if c.err != nil {
			unread = append(unread, describeUnread(a.Name, c.err))
		} else if hasAuthority && a.privilege == "" {
			certified = append(certified, describeAuthority(c.authority))
		}
	}
	s.authorities.Store(&authorities)

	out.Keys = append(out.Keys, q.Connections...)
	out.Unchecked = slices.Concat(rights.gaps, summarizeUnread(unread), summarizeUnread(certified))
	for i, k := range out.Keys {
		privilege, isListed := privilegeOf[k.Account]
		if !isListed {
			privilege = notLocal
		}
		out.Keys[i].Privilege = privilege
	}

	out.separateUnidentified()
	out.truncateKeys(s.lost, indexKeys(q.Lost.People))
	return out
}

// separateUnidentified takes the connections without a known key from Keys. Those of accounts that can
// become root are not checked.
func (f *Found) separateUnidentified() {
	var gaps []unchecked.Check
	named := map[string]bool{}
	for _, k := range f.Keys {
		if k.Key == "" && k.Privilege != "" && !named[k.Account] {
			named[k.Account] = true
			gaps = append(gaps, describeUnidentified(k))
		}
	}

	// A check without a subject stands for all accounts.
	if len(gaps) > maxNamed {
		reason := fmt.Sprintf("sshd does not report the keys of connections to %d accounts that can become root", len(gaps))
		gaps = append(gaps[:maxNamed], unchecked.Check{Kind: unchecked.Connection, Reason: reason})
	}

	f.Keys = slices.DeleteFunc(f.Keys, func(k rpc.AccountKey) bool { return k.Key == "" })
	f.Unchecked = append(f.Unchecked, gaps...)
}

// truncateKeys keeps the keys that matter most. Among keys that are not lost, connections come first,
// because the homes of a directory service alone may have more lines than fit.
func (f *Found) truncateKeys(lost, ofPerson map[string]bool) {
	rank := func(k rpc.AccountKey) int {
		isPreferred := ofPerson[k.Key] || (!lost[k.Key] && k.File == "")
		return 4*rankFirst(lost[k.Key]) + 2*rankFirst(k.Privilege != "") + rankFirst(isPreferred)
	}
	slices.SortStableFunc(f.Keys, func(a, b rpc.AccountKey) int { return rank(a) - rank(b) })
	if len(f.Keys) > rpc.MaxAccountKeys && lost[f.Keys[rpc.MaxAccountKeys].Key] {
		f.Unchecked = append(f.Unchecked, describeUnread("", fmt.Errorf("only %d of the keys in other accounts are listed", rpc.MaxAccountKeys)))
	}
	f.Keys = f.Keys[:min(len(f.Keys), rpc.MaxAccountKeys)]
}

func rankFirst(first bool) int {
	if first {
		return 0
	}
	return 1
}

func indexKeys(keys []cluster.SSHKey) map[string]bool {
	index := map[string]bool{}
	for _, k := range keys {
		index[k.Fingerprint()] = true
	}
	return index
}

// guessDirectoryAccounts returns an account for each folder in /home that is no local account's. If
// /home cannot be listed, it adds a gap to rights, and returns those of the last search.
func (s *Accounts) guessDirectoryAccounts(ctx context.Context, rights *privileges) (list []account) {
	ctx, cancel := slack.WithTimeout(ctx, accountTime)
	defer cancel()
	dir := rights.at.In("/home")
	entries, err := s.homes.beginRead(ctx, dir, 1, func() ([]os.DirEntry, error) { return os.ReadDir(dir) })(ctx)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if err != nil && !isMissing(err) {
		rights.gaps = append(rights.gaps, describeUnread("", fmt.Errorf("/home cannot be listed: %w", err)))
		names = slices.Sorted(maps.Keys(s.contents))
	}
	for _, name := range names {
		a := sshkeys.Account{Name: name, UID: -1, GID: -1, Home: filepath.Join(dir, name)}
		if !slices.ContainsFunc(rights.local, func(l sshkeys.Account) bool { return l.Name == name || l.Home == a.Home }) {
			list = append(list, account{Account: a, privilege: notLocal})
		}
	}
	return list
}

// updateContents reads the accounts whose content is outdated or not known.
func (s *Accounts) updateContents(ctx context.Context, q Query, accounts []account) {
	lost := indexKeys(slices.Concat(q.Lost.People, q.Lost.Nodes))
	outdated := q.Again || !maps.Equal(lost, s.lost) || time.Since(s.searched) > maxAge
	if outdated {
		s.searched = time.Now()
		s.lost = lost
	}

	next := map[string]content{}
	var due []account
	for _, a := range accounts {
		c, ok := s.contents[a.Name]
		next[a.Name] = c
		if outdated || !ok || c.err != nil || c.privilege != a.privilege {
			due = append(due, a)
		}
	}

	begin := func(a account) awaitFunc[content] { return s.beginAccount(ctx, q, a, lost) }
	for i, await := range task.Map(due, accountsAtOnce, begin) {
		c, err := await(ctx)
		if errors.Is(err, errNoAnswer) {
			err = fmt.Errorf("%s: %w", due[i].Home, err)
		}
		c.err = err
		c.privilege = due[i].privilege
		if err != nil {
			c.addEarlier(next[due[i].Name])
		}
		next[due[i].Name] = c
	}

	s.contents = next
}

// addEarlier keeps what an earlier search found, so that a failure closes no entry.
func (c *content) addEarlier(earlier content) {
	c.authorities = cmp.Or(earlier.authorities, c.authorities)
	for _, k := range earlier.keys {
		if len(c.keys) < rpc.MaxAccountKeys && !slices.ContainsFunc(c.keys, func(o rpc.AccountKey) bool { return o.Key == k.Key }) {
			c.keys = append(c.keys, k)
		}
	}
}

// beginAccount starts to read an account, and waits for at most accountTime.
func (s *Accounts) beginAccount(ctx context.Context, q Query, a account, lost map[string]bool) awaitFunc[content] {
	limit := maxBlocked
	if a.isAdmin {
		limit *= 2
	}
	// sshd's answer serves later searches, even if it is too late for this one.
	await := s.files.beginRead(ctx, a.Name, limit, func() (content, error) { return readAccount(context.WithoutCancel(ctx), q, a, lost) })
	turn, cancel := context.WithTimeout(ctx, accountTime)
	defer cancel()
	_, _ = await(turn) // the caller takes the result
	return await
}

// readAccount returns the first line of each key: all lost ones, some of present people, and in a
// privileged account some unknown ones, among which the master looks for the keys of machines.
func readAccount(ctx context.Context, q Query, a account, lost map[string]bool) (c content, err error) {
	files, err := q.ListFiles(ctx, a.Account, a.groups)

	var ofPeople, others []rpc.AccountKey
	seen := map[string]bool{}
	add := func(line sshkeys.ForeignKey, k rpc.AccountKey) {
		if slices.Contains(line.Options, "cert-authority") {
			c.authorities = cluster.DigestOf(fmt.Appendln(nil, c.authorities, k.Key))
			c.authority = cmp.Or(c.authority, k)
		}
		switch {
		case seen[k.Key]:
		case lost[k.Key]:
			c.keys = append(c.keys, k)
			seen[k.Key] = true
		case q.IsPersonKey(line.Key):
			ofPeople = append(ofPeople, k)
			seen[k.Key] = true
		case a.privilege != "" && len(others) < keysOfAccount:
			others = append(others, k)
			seen[k.Key] = true
		}
	}

	for _, file := range files {
		err = cmp.Or(err, scanLines(file, func(number int, text []byte) {
			for _, line := range (sshkeys.Owner{}).ListForeignKeys(text, time.Local) {
				if !line.Refuses && !line.HasExpired(time.Now()) {
					add(line, rpc.AccountKey{Account: a.Name, Key: line.Key.Fingerprint(), File: file, Line: number})
				}
			}
		}))
	}

	c.keys = slices.Concat(c.keys, ofPeople[:min(len(ofPeople), keysOfAccount)], others)
	return c, err
}
