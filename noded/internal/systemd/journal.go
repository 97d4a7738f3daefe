package systemd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/noded/processes"
)

const (
	maxEntry   = 1 << 20          // bytes; journalctl omits fields of more than 4 KiB
	maxMatches = 256              // PIDs on one command line
	queryLimit = 5 * time.Second  // for a query that does not follow the journal
	syncLimit  = 30 * time.Second // journald waits for the disk
)

// ReadMonotonic returns the time by CLOCK_MONOTONIC, which stands still during a suspend.
func ReadMonotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // it cannot fail for this clock
	return time.Duration(now.Nano())
}

// MeasureSuspension returns for how long the machine has been suspended since its start.
func MeasureSuspension() time.Duration {
	return max(processes.SinceBoot()-ReadMonotonic(), 0).Round(10 * time.Millisecond)
}

// FollowLogins calls found for each login since a time, and for each later one, until ctx ends or
// journalctl fails. It always returns an error. journalctl sleeps while nothing is logged.
func (h *Host) FollowLogins(ctx context.Context, since time.Time, found func(Login)) error {
	err := h.readLogins(ctx, found, "--follow", "--lines=all", fmt.Sprintf("--since=@%d", max(since.Unix(), 1)))
	if err == nil {
		err = errors.New("journalctl has ended")
	}
	return err
}

// FindLogins returns the logins that processes with these PIDs logged during this boot. Those of
// one PID are sorted by time, and may be of different processes.
func (h *Host) FindLogins(ctx context.Context, pids []int) (list []Login, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
	defer cancel()
	for some := range slices.Chunk(pids, maxMatches) {
		var matches []string
		for _, pid := range some {
			matches = append(matches, "_PID="+strconv.Itoa(pid))
		}
		if err := h.readLogins(ctx, func(l Login) { list = append(list, l) }, matches...); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// SyncJournal returns when journald has stored or dropped all that was logged before the call.
func (h *Host) SyncJournal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncLimit)
	defer cancel()
	if err := h.newCommand(ctx, "journalctl", "--sync").Run(); err != nil {
		return fmt.Errorf("journalctl --sync: %w", err)
	}
	return nil
}

// HasJournal reports whether the journal can be read, and keeps entries.
func (h *Host) HasJournal(ctx context.Context) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
	defer cancel()
	err := h.readJournal(ctx, []string{"--lines=1"}, func([]byte) { found = true })
	return err == nil && found
}

func (h *Host) readLogins(ctx context.Context, found func(Login), args ...string) error {
	args = append(args, "_TRANSPORT=syslog")
	for _, program := range sshdPrograms {
		args = append(args, "_COMM="+program)
	}
	return h.readJournal(ctx, args, func(line []byte) {
		if l, ok := parseLogin(line, h.boot); ok {
			found(l)
		}
	})
}

// readJournal calls read for each entry that root wrote during this boot and that args select.
func (h *Host) readJournal(ctx context.Context, args []string, read func(line []byte)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	options := []string{"--system", "--boot=" + h.boot, "--quiet", "--no-pager", "--output=json", "--output-fields=" + entryFields}
	cmd := h.newCommand(ctx, "journalctl", slices.Concat(options, args, []string{"_UID=0"})...)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start journalctl: %w", err)
	}
	lines := bufio.NewScanner(out)
	for lines.Buffer(nil, maxEntry); lines.Scan(); {
		read(lines.Bytes())
	}
	if lines.Err() != nil {
		cancel() // nobody reads its output any more
	}
	if err := errors.Join(lines.Err(), cmd.Wait()); err != nil {
		return fmt.Errorf("journalctl: %w", err)
	}
	return nil
}
