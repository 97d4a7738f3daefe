package system

import (
	"context"
	"math"
	"os"
	"sync/atomic"
	"time"
)

// The code in table*.go lists the processes of a machine. It caches them, so that the cost depends
// mainly on the number of SSH logins rather than on the number of processes.
//
// Most processes of a busy machine are bystanders: they are older than a few seconds, do not belong to
// sshd, and do not descend from an SSH connection. That can change only if the process executes another
// program. So a Table caches bystanders, and the caller's Look specifies whether to check them again. A
// process that reuses a PID has a different inode in /proc, and is treated as new.

// oldEnough is the minimum age at which a process is cached. A younger process may have just been
// forked by systemd for a connection, and may be about to execute sshd.
const oldEnough = 10 * time.Second

// Look specifies how recent the cached information about a process must be for a listing to use it. New
// processes are always read from /proc.
type Look struct {
	// These are cutoff times, measured since boot: older cache entries are read again. The first cutoff
	// applies to processes unrelated to SSH, and the second to all other processes.
	bystanders, others time.Duration
}

var (
	// ForCleanup rereads sshd's processes and their descendants, but uses the cache for processes known
	// to be unrelated to SSH.
	ForCleanup = Look{others: math.MaxInt64}
	// ForLogin uses the cache as much as possible. It reads only new processes, and sshd processes that
	// do not serve a session yet.
	ForLogin = Look{}
)

// BeginFull returns a Look that ignores everything cached before this call. If several listings share
// the returned Look, each process unrelated to SSH is reread only once.
func BeginFull() Look { return Look{SinceBoot(), math.MaxInt64} }

// IsCurrent reports whether cached information about a process is recent enough for l. The
// parameter read is the time at which the information was read, measured since boot. isBystander is
// true for a process unrelated to SSH.
func (l Look) IsCurrent(read time.Duration, isBystander bool) bool {
	if isBystander {
		return read >= l.bystanders
	}
	return read >= l.others
}

type lookKey struct{}

// WithLook returns a context that carries l, so that all checks using the context share the same cache
// policy.
func WithLook(ctx context.Context, l Look) context.Context {
	return context.WithValue(ctx, lookKey{}, l)
}

// FindLook returns the Look that WithLook stored in ctx, or BeginFull() if there is none.
func FindLook(ctx context.Context) Look {
	if l, ok := ctx.Value(lookKey{}).(Look); ok {
		return l
	}
	return BeginFull()
}

// ProcessEntry describes one process. Entries are shared between lists and must not be modified.
type ProcessEntry struct {
	Process            // if IsBystander is true, only the exported fields are set
	Image       uint64 // hash that changes when the process executes another program
	IsOld       bool
	IsBystander bool
	read        time.Duration
}

// ProcessTable caches the long-running processes in a /proc directory. It is safe for concurrent use, and
// concurrent listings do not block each other.
type ProcessTable struct {
	Dir   ProcDir
	known atomic.Pointer[ProcessList]
}

// Processes is the shared Table for this machine's /proc.
var Processes = &ProcessTable{Dir: Proc}

// FindProcessTable returns System if dir is the real /proc. For any other directory it returns a new, empty
// Table, because inode numbers may be reused there, which would make cached entries unreliable.
func FindProcessTable(dir ProcDir) *ProcessTable {
	if dir == Proc {
		return Processes
	}
	return &ProcessTable{Dir: dir}
}

// ProcessList is a snapshot of all processes.
type ProcessList struct {
	Entries []*ProcessEntry
	ByPID   map[int]*ProcessEntry
}

// SelectInvolved returns the processes in l that may be related to SSH, which are those without
// IsBystander.
func (l *ProcessList) SelectInvolved() (list []Process) {
	for _, e := range l.Entries {
		if !e.IsBystander {
			list = append(list, e.Process)
		}
	}
	return list
}

// ListInvolved lists the processes that may be related to SSH, which are those without IsBystander.
func (t *ProcessTable) ListInvolved(look Look) ([]Process, error) {
	list, err := t.ListAll(look)
	return list.SelectInvolved(), err
}

// ListAll returns all processes, using cached entries as far as look allows. On error, the list is
// empty.
func (t *ProcessTable) ListAll(look Look) (*ProcessList, error) {
	now := SinceBoot()
	ids, err := t.Dir.IDs()
	list := &ProcessList{make([]*ProcessEntry, 0, len(ids)), make(map[int]*ProcessEntry, len(ids))}
	if err != nil {
		return list, err
	}

	known := t.known.Load()
	if known == nil {
		known = new(ProcessList)
	}

	serving := known.findServing()
	for _, id := range ids {
		e := known.ByPID[id.PID]
		if e != nil && (e.ProcessID != id || !e.IsOld) {
			e = nil
		}
		if e == nil || !look.IsCurrent(e.read, e.IsBystander) || (!e.IsBystander && !serving[id.PID] && e.BelongsToSSHD()) {
			e = t.readEntry(id, e, now)
		}
		if e != nil {
			list.Entries = append(list.Entries, e)
			list.ByPID[id.PID] = e
		}
	}

	t.involveRelatives(list, now)
	t.known.Store(list)
	return list, nil
}

// findServing returns the PIDs of sshd's processes that have authenticated their client.
func (l *ProcessList) findServing() map[int]bool {
	serving := map[int]bool{}
	for _, e := range l.Entries {
		if !e.IsBystander && e.ServesChannels() {
			serving[e.PID], serving[e.Parent] = true, true
		}
	}
	return serving
}

// readEntry reads the given process from /proc, and returns nil if the process has exited. The
// parameter last is the cached entry of the process, or nil.
func (t *ProcessTable) readEntry(id ProcessID, last *ProcessEntry, now time.Duration) *ProcessEntry {
	if last != nil && !last.IsBystander && last.BelongsToSSHD() {
		// Reuse the old Image hash for a known sshd process. No cached data about sshd processes
		// depends on that hash.
		if p := t.Dir.Describe(id); p.BelongsToSSHD() {
			return &ProcessEntry{Process: p, Image: last.Image, IsOld: true, read: now}
		}
	}

	text, _ := ReadProcFile(t.Dir, id.PID, "stat") // the process may have ended
	if len(text) == 0 {
		return nil
	}

	s := parseEntryStat(text)
	e := &ProcessEntry{Image: s.image, IsOld: s.began > 0 && now-s.began > oldEnough, read: now}
	if e.IsOld && !s.isZombie && !s.namesSSHD && id.PID != os.Getpid() {
		e.Process = Process{ProcessID: id, Parent: s.parent, Began: s.began}
		if last != nil && last.Image == e.Image {
			e.Title = last.Title
		} else {
			e.Title = t.Dir.Title(id.PID)
		}
		e.IsBystander = !IsSSHD(e.Title)
	}

	if !e.IsBystander {
		e.Process = t.Dir.Describe(id)
	}
	return e
}

// involveRelatives marks two more kinds of listed processes as related to SSH: the descendants of SSH
// connections, and the parents of sshd processes. A parent is included because it may itself have
// executed sshd.
func (t *ProcessTable) involveRelatives(list *ProcessList, now time.Duration) {
	connections, parents := map[int]bool{}, map[int]bool{}
	for _, e := range list.Entries {
		if !e.IsBystander && e.BelongsToSSHD() {
			connections[e.PID] = e.ServesConnection()
			parents[e.Parent] = true
		}
	}

	descends := func(e *ProcessEntry) bool {
		for depth := 0; e != nil && e.Parent > 1 && depth < len(list.Entries); depth++ { // limit the depth, since reused PIDs can form a cycle
			if connections[e.Parent] {
				return true
			}
			e = list.ByPID[e.Parent]
		}
		return false
	}

	for i, e := range list.Entries {
		if e.IsBystander && (parents[e.PID] || descends(e)) {
			list.Entries[i] = &ProcessEntry{Process: t.Dir.Describe(e.ProcessID), Image: e.Image, IsOld: true, read: now}
			list.ByPID[e.PID] = list.Entries[i]
		}
	}
}
