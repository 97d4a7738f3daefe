// Package proctable lists the processes of a machine at a cost that follows its SSH logins.
//
// Most processes of a busy machine are bystanders: they are old, and are neither sshd's nor started by one
// of its connections. A bystander becomes something else only by executing another program. So the table
// remembers it, and a Look says whether to check for that. A reused PID has another inode, and so is new.
package proctable

import (
	"context"
	"math"
	"os"
	"sync/atomic"
	"time"

	"rolekey/noded/processes"
)

// oldEnough is the age from which a process is remembered. One that systemd has just forked for a
// connection still has to execute sshd.
const oldEnough = 10 * time.Second

// Look says how recent the facts about old processes must be. New processes are always read.
type Look struct {
	bystanders, others time.Duration // facts from before these times since the boot are read again
}

var (
	// ForSweep reads sshd's processes and their descendants, and no known bystander.
	ForSweep = Look{others: math.MaxInt64}
	// ForLogin reads only new processes, and those of sshd that serve no session yet.
	ForLogin = Look{}
)

// BeginFull returns a Look that misses nothing that is true at this moment. All lists that use it
// together read each bystander once.
func BeginFull() Look { return Look{processes.SinceBoot(), math.MaxInt64} }

// IsCurrent reports whether a fact about an old process, which was read at a time since the boot, may be used.
func (l Look) IsCurrent(read time.Duration, isBystander bool) bool {
	if isBystander {
		return read >= l.bystanders
	}
	return read >= l.others
}

type lookKey struct{}

// WithLook returns a context whose checks share a Look.
func WithLook(ctx context.Context, l Look) context.Context {
	return context.WithValue(ctx, lookKey{}, l)
}

// FindLook returns the Look of a context, or else a full one.
func FindLook(ctx context.Context) Look {
	if l, ok := ctx.Value(lookKey{}).(Look); ok {
		return l
	}
	return BeginFull()
}

// Entry is a process. Lists share entries, so nobody may change one.
type Entry struct {
	processes.Process        // of a bystander, only the exported fields are set
	Image             uint64 // changes when the process executes a program
	IsOld             bool
	IsBystander       bool
	read              time.Duration
}

// Table remembers the old processes of a folder. It is safe for concurrent use, and no list waits for another.
type Table struct {
	Dir   processes.Dir
	known atomic.Pointer[List]
}

// System is the table of this machine.
var System = &Table{Dir: processes.System}

// FindTable returns System, or an empty table for another folder, whose inodes may be used again.
func FindTable(dir processes.Dir) *Table {
	if dir == processes.System {
		return System
	}
	return &Table{Dir: dir}
}

// List has all processes.
type List struct {
	Entries []*Entry
	ByPID   map[int]*Entry
}

// SelectInvolved returns the processes that are no bystanders.
func (l *List) SelectInvolved() (list []processes.Process) {
	for _, e := range l.Entries {
		if !e.IsBystander {
			list = append(list, e.Process)
		}
	}
	return list
}

// ListInvolved returns the processes that are no bystanders.
func (t *Table) ListInvolved(look Look) ([]processes.Process, error) {
	list, err := t.ListAll(look)
	return list.SelectInvolved(), err
}

// ListAll returns all processes. With an error the list is empty.
func (t *Table) ListAll(look Look) (*List, error) {
	now := processes.SinceBoot()
	ids, err := t.Dir.IDs()
	list := &List{make([]*Entry, 0, len(ids)), make(map[int]*Entry, len(ids))}
	if err != nil {
		return list, err
	}

	known := t.known.Load()
	if known == nil {
		known = new(List)
	}

	serving := known.findServing()
	for _, id := range ids {
		e := known.ByPID[id.PID]
		if e != nil && (e.ID != id || !e.IsOld) {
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
func (l *List) findServing() map[int]bool {
	serving := map[int]bool{}
	for _, e := range l.Entries {
		if !e.IsBystander && e.ServesChannels() {
			serving[e.PID], serving[e.Parent] = true, true
		}
	}
	return serving
}

// readEntry returns nil for a process that has ended. last is what is known of it, or nil.
func (t *Table) readEntry(id processes.ID, last *Entry, now time.Duration) *Entry {
	if last != nil && !last.IsBystander && last.BelongsToSSHD() { // no fact about sshd's processes depends on Image
		if p := t.Dir.Describe(id); p.BelongsToSSHD() {
			return &Entry{Process: p, Image: last.Image, IsOld: true, read: now}
		}
	}

	text, _ := ReadFile(t.Dir, id.PID, "stat") // the process may have ended
	if len(text) == 0 {
		return nil
	}

	s := parseStat(text)
	e := &Entry{Image: s.image, IsOld: s.began > 0 && now-s.began > oldEnough, read: now}
	if e.IsOld && !s.isZombie && !s.namesSSHD && id.PID != os.Getpid() {
		e.Process = processes.Process{ID: id, Parent: s.parent, Began: s.began}
		if last != nil && last.Image == e.Image {
			e.Title = last.Title
		} else {
			e.Title = t.Dir.Title(id.PID)
		}
		e.IsBystander = !processes.IsSSHD(e.Title)
	}

	if !e.IsBystander {
		e.Process = t.Dir.Describe(id)
	}
	return e
}

// involveRelatives takes two kinds of processes from the bystanders: the descendants of connections, and
// the parents of sshd's processes, which may have executed sshd.
func (t *Table) involveRelatives(list *List, now time.Duration) {
	connections, parents := map[int]bool{}, map[int]bool{}
	for _, e := range list.Entries {
		if !e.IsBystander && e.BelongsToSSHD() {
			connections[e.PID] = e.ServesConnection()
			parents[e.Parent] = true
		}
	}
	descends := func(e *Entry) bool {
		for depth := 0; e != nil && e.Parent > 1 && depth < len(list.Entries); depth++ { // reused PIDs can make a cycle
			if connections[e.Parent] {
				return true
			}
			e = list.ByPID[e.Parent]
		}
		return false
	}
	for i, e := range list.Entries {
		if e.IsBystander && (parents[e.PID] || descends(e)) {
			list.Entries[i] = &Entry{Process: t.Dir.Describe(e.ID), Image: e.Image, IsOld: true, read: now}
			list.ByPID[e.PID] = list.Entries[i]
		}
	}
}
