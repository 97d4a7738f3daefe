package access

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
	"rolekey/internal/report/fault"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Limits for searching the authorized keys of accounts other than root.
const (
	accountTime    = 500 * time.Millisecond // how long to wait for one account before starting the next
	accountsTime   = 3 * time.Second
	accountsAtOnce = 8
	// maxBlocked limits the number of unfinished reads, because each one occupies a thread. The limit
	// is doubled for accounts that are known to be able to become root.
	maxBlocked = 64
	// keysOfAccount limits how many non-revoked keys of an account are preferred in a report. It applies
	// separately to the keys of known people and to unknown keys.
	keysOfAccount = 16
	// maxAccountsAge is how long search results are cached, unless the master requests a new search. Searches
	// should be rare, because reading a home directory may mount it.
	maxAccountsAge = time.Hour
)

// AccountsQuery says what to look for in other accounts.
type AccountsQuery struct {
	Paths paths.Layout
	Root  sshkeys.Account
	// ListFiles returns an account's key files. It may block.
	ListFiles   func(ctx context.Context, a sshkeys.Account, groups []string) ([]string, error)
	Lost        RevokedKeys
	Sought      *rpc.SoughtKeys // the keys that the request names, or nil
	IsPersonKey func(cluster.SSHKey) bool
	// Connections lists the open SSH connections to other accounts, with Privilege not filled in. An
	// empty Key or Account means that it is unknown.
	Connections []rpc.AccountKey
	Again       bool
	Generation  sshd.Generation // of the configuration that ListFiles uses
}

// Accounts searches the authorized keys files of accounts other than root, and caches the results. The
// zero value is ready to use.
type Accounts struct {
	mu       sync.Mutex
	searched time.Time
	lost     map[string]bool    // fingerprints of the revoked keys that the last search looked for
	valid    []string           // fingerprints of the valid keys that the last search looked for
	contents map[string]content // cached results, keyed by account name

	// userCAs maps each account that can become root and has cert-authority lines to a digest of
	// those lines' keys.
	userCAs atomic.Pointer[map[string]cluster.Digest]
	files   readers[content]
	homes   readers[[]os.DirEntry]

	adminFiles   atomic.Pointer[[]string] // see noteAdminFiles
	fingerprints readers[string]
}

// content is the result of reading one account's authorized keys files.
type content struct {
	keys    []rpc.AccountKey // the preferred keys (see readAccount); their Privilege field is filled in later
	further []rpc.AccountKey // the other keys, which are reported only as far as the report has room
	userCAs cluster.Digest   // digest of the keys in cert-authority lines; zero if there are none
	userCA  rpc.AccountKey   // the first line with cert-authority
	files   []string         // the account's key files, whether they exist or not
	basis   string           // see describeBasis
	err     error            // read error; if set, keys may be incomplete
}

// AccountsResult is the result of a search in other accounts.
type AccountsResult struct {
	// Keys lists the revoked keys first, and then as many other keys as the report has room for. Those
	// other keys may have been revoked before this node joined, or may belong to a machine that has lost
	// its role. Only the master can tell.
	Keys      []rpc.AccountKey
	Unchecked []fault.Unchecked

	Truncated  bool // whether Keys had no room for some keys
	LacksValid bool // whether one of those keys is in AccountsQuery.Sought.Valid
}

// AddSources reports in r, as additional ways to become root, the privileged accounts in which the last
// search found cert-authority lines. It does not wait for a running search.
func (s *Accounts) AddSources(r *rpc.RootKeysReply) {
	found := s.userCAs.Load()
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

// Search looks for revoked keys in the accounts other than root. It uses cached results where possible,
// but always reads the accounts that it could not read last time, and those that are known to be able to
// become root.
func (s *Accounts) Search(ctx context.Context, q AccountsQuery) AccountsResult {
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
	s.noteAdminFiles(accounts)

	var out AccountsResult
	userCAs := map[string]cluster.Digest{}
	privilegeOf := map[string]string{}
	var unread, certified []fault.Unchecked
	var further [][]rpc.AccountKey
	for _, a := range accounts {
		c := s.contents[a.Name]
		out.Keys = append(out.Keys, c.keys...)
		privilegeOf[a.Name] = a.privilege
		if len(c.further) > 0 {
			further = append(further, c.further)
		}

		hasUserCA := c.userCAs != (cluster.Digest{})
		if hasUserCA && a.privilege != "" {
			userCAs[a.Name] = c.userCAs
		}
		if c.err != nil {
			unread = append(unread, describeUnread(a.Name, c.err))
		} else if hasUserCA && a.privilege == "" {
			certified = append(certified, describeUserCA(c.userCA))
		}
	}
	s.userCAs.Store(&userCAs)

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
	all := slices.Concat(append(slices.Clone(further), out.Keys)...)
	out.truncateKeys(s.lost, indexKeys(q.Lost.People))
	out.fillEvenly(further, privilegeOf)
	out.Truncated = len(out.Keys) < len(all)
	out.LacksValid = countValid(out.Keys, q.Sought) < countValid(all, q.Sought)
	return out
}

func countValid(keys []rpc.AccountKey, sought *rpc.SoughtKeys) (count int) {
	for _, k := range keys {
		if sought.HasValid(k.Key) {
			count++
		}
	}
	return count
}

// fillEvenly appends further keys to f.Keys until it has rpc.MaxAccountKeys items. further holds one
// non-empty list for each account, and is modified. The accounts take turns, so that an account with
// many keys cannot crowd out the others. privilegeOf maps account names to the Privilege field.
//
// Keys that do not fit are not reported in f.Unchecked. Only the master can tell whether they matter, and
// it names the keys that do in its next request.
func (f *AccountsResult) fillEvenly(further [][]rpc.AccountKey, privilegeOf map[string]string) {
	for turn := 0; len(further) > 0; turn++ {
		for _, keys := range further {
			if len(f.Keys) >= rpc.MaxAccountKeys {
				return
			}

			k := keys[turn]
			k.Privilege = privilegeOf[k.Account]
			f.Keys = append(f.Keys, k)
		}
		further = slices.DeleteFunc(further, func(keys []rpc.AccountKey) bool { return len(keys) == turn+1 })
	}
}

// separateUnidentified removes the connections with an unknown key from f.Keys. If such a connection is
// to an account that can become root, it is reported in f.Unchecked instead.
func (f *AccountsResult) separateUnidentified() {
	var gaps []fault.Unchecked
	named := map[string]bool{}
	for _, k := range f.Keys {
		if k.Key == "" && k.Privilege != "" && !named[k.Account] {
			named[k.Account] = true
			gaps = append(gaps, describeUnidentified(k))
		}
	}

	// Name at most maxNamed accounts. Replace the rest with one entry without a Subject, which applies
	// to all accounts.
	if len(gaps) > maxNamed {
		reason := fmt.Sprintf("sshd does not report the keys of connections to %d accounts that can become root", len(gaps))
		gaps = append(gaps[:maxNamed], fault.Unchecked{Kind: fault.UncheckedConnection, Reason: reason})
	}

	f.Keys = slices.DeleteFunc(f.Keys, func(k rpc.AccountKey) bool { return k.Key == "" })
	f.Unchecked = append(f.Unchecked, gaps...)
}

// truncateKeys sorts f.Keys by importance and cuts the list to rpc.MaxAccountKeys. lost is the set of
// revoked keys, and ofPerson the subset that belongs to people. Revoked keys rank highest, followed by
// the keys in accounts that can become root.
//
// Among non-revoked keys, open connections rank above lines in key files. With a directory service such
// as LDAP, the users' key files alone could otherwise fill the list.
func (f *AccountsResult) truncateKeys(lost, ofPerson map[string]bool) {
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

// guessDirectoryAccounts guesses the accounts of a directory service such as LDAP: one for each entry
// of /home that does not belong to a local account. If /home cannot be listed, it records that in
// rights.gaps and reuses the account names of the last search.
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

// updateContents refreshes s.contents by reading the key files of each account whose cached result is
// missing, incomplete or outdated.
func (s *Accounts) updateContents(ctx context.Context, q AccountsQuery, accounts []account) {
	lost := indexKeys(slices.Concat(q.Lost.People, q.Lost.Nodes))
	sought := cmp.Or(q.Sought, &rpc.SoughtKeys{})
	for _, fingerprint := range sought.Revoked {
		lost[fingerprint] = true
	}

	outdated := q.Again || !maps.Equal(lost, s.lost) || !slices.Equal(sought.Valid, s.valid) || time.Since(s.searched) > maxAccountsAge
	if outdated {
		s.searched = time.Now()
		s.lost = lost
		s.valid = sought.Valid
	}

	next := map[string]content{}
	var due []account
	for _, a := range accounts {
		c, ok := s.contents[a.Name]
		next[a.Name] = c
		if outdated || !ok || c.err != nil || a.isAdmin || c.basis != describeBasis(q, a) {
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
		c.basis = describeBasis(q, due[i])
		if err != nil {
			c.addEarlier(next[due[i].Name])
		}
		next[due[i].Name] = c
	}

	s.contents = next
}

// describeBasis returns a text that changes with whatever decides which key files a has, and which of
// their keys are preferred: its home, groups and privilege, and sshd's configuration.
func describeBasis(q AccountsQuery, a account) string { return fmt.Sprint(a, q.Generation) }

// addEarlier merges the results of an earlier search into c after a failed read, so that the failure
// does not make reported keys appear to be gone.
func (c *content) addEarlier(earlier content) {
	c.userCAs = cmp.Or(earlier.userCAs, c.userCAs)
	for _, k := range earlier.keys {
		if len(c.keys) < rpc.MaxAccountKeys && !slices.ContainsFunc(c.keys, func(o rpc.AccountKey) bool { return o.Key == k.Key }) {
			c.keys = append(c.keys, k)
		}
	}

	seen := map[string]bool{}
	for _, k := range c.keys {
		seen[k.Key] = true
	}

	all := slices.Concat(earlier.further, c.further)
	c.further = nil
	for _, k := range all {
		if !seen[k.Key] && len(c.further) < rpc.MaxAccountKeys {
			c.further = append(c.further, k)
			seen[k.Key] = true
		}
	}
}

// beginAccount starts reading a's key files in the background, and waits up to accountTime for that to
// finish. The returned function yields the result.
func (s *Accounts) beginAccount(ctx context.Context, q AccountsQuery, a account, lost map[string]bool) awaitFunc[content] {
	limit := maxBlocked
	if a.isAdmin {
		limit *= 2
	}
	// Do not cancel the read with ctx. It queries sshd for the account's key files, and later searches
	// can reuse the answer even if it comes too late for this one.
	await := s.files.beginRead(ctx, a.Name, limit, func() (content, error) { return readAccount(context.WithoutCancel(ctx), q, a, lost) })
	turn, cancel := context.WithTimeout(ctx, accountTime)
	defer cancel()
	_, _ = await(turn) // only wait here; the caller calls await again for the result
	return await
}

// readAccount scans an account's authorized keys files, and records the first line on which each key
// appears. These keys are preferred in a report, and go into c.keys:
//
//   - all revoked keys; lost holds their fingerprints
//   - up to keysOfAccount other keys of known people, or that the request names as valid
//   - up to keysOfAccount unknown keys, if the account can become root; the master compares these
//     with the machines' own keys
//
// The remaining keys go into c.further, with the unknown keys last. It keeps one unknown key more than a
// report can list, which is enough to show that the report is truncated.
func readAccount(ctx context.Context, q AccountsQuery, a account, lost map[string]bool) (c content, err error) {
	files, err := q.ListFiles(ctx, a.Account, a.groups)
	c.files = files

	var ofPeople, unknown []rpc.AccountKey
	seen := map[string]bool{}
	add := func(line sshkeys.ForeignKey, k rpc.AccountKey) {
		if slices.Contains(line.Options, "cert-authority") {
			c.userCAs = cluster.DigestOf(fmt.Appendln(nil, c.userCAs, k.Key))
			c.userCA = cmp.Or(c.userCA, k)
		}
		switch {
		case seen[k.Key]:
		case lost[k.Key]:
			c.keys = append(c.keys, k)
			seen[k.Key] = true
		case q.IsPersonKey(line.Key) || q.Sought.HasValid(k.Key):
			ofPeople = append(ofPeople, k)
			seen[k.Key] = true
		case len(unknown) <= rpc.MaxAccountKeys:
			unknown = append(unknown, k)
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

	preferredOfPeople := min(len(ofPeople), keysOfAccount)
	preferredUnknown := 0
	if a.privilege != "" {
		preferredUnknown = min(len(unknown), keysOfAccount)
	}

	c.keys = slices.Concat(c.keys, ofPeople[:preferredOfPeople], unknown[:preferredUnknown])
	c.further = slices.Concat(ofPeople[preferredOfPeople:], unknown[preferredUnknown:])
	return c, err
}
