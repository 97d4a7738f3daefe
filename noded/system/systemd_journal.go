package system

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxEntry     = 1 << 20          // maximum bytes per entry; journalctl omits fields over 4 KiB
	maxMatches   = 256              // maximum number of PIDs on one journalctl command line
	queryTimeout = 5 * time.Second  // timeout for systemctl and for one-off journal queries
	syncTimeout  = 30 * time.Second // timeout for journalctl --sync, which waits for the disk
)

// ReadMonotonic returns the current value of CLOCK_MONOTONIC, which does not advance while the machine
// is suspended.
func ReadMonotonic() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // the call cannot fail for this clock
	return time.Duration(now.Nano())
}

// MeasureSuspension returns the total time for which the machine has been suspended since boot.
func MeasureSuspension() time.Duration {
	return max(SinceBoot()-ReadMonotonic(), 0).Round(10 * time.Millisecond)
}

// FollowLogins follows the journal and passes each SSH login to the given callback. It begins at the
// given time, and includes future logins. It blocks until ctx is done or journalctl exits, and always
// returns an error. journalctl sleeps while nothing is logged.
func (h *Systemd) FollowLogins(ctx context.Context, since time.Time, found func(Login)) error {
	err := h.readLogins(ctx, found, "--follow", "--lines=all", formatSince(since))
	if err == nil {
		err = errors.New("journalctl has ended")
	}
	return err
}

// FindLastLogin returns the time, on CLOCK_MONOTONIC, of the last SSH login that the journal has from the
// given time on. It returns zero if there is none.
func (h *Systemd) FindLastLogin(ctx context.Context, since time.Time) (last time.Duration, err error) {
	err = h.readLogins(ctx, func(l Login) { last = max(last, l.Monotonic) }, formatSince(since))
	return last, err
}

func formatSince(t time.Time) string { return fmt.Sprintf("--since=@%d", max(t.Unix(), 1)) }

// FindLogins searches the journal for the SSH logins that processes with the given PIDs logged during
// this boot. Logins with the same PID are sorted by time, and may come from different processes, since
// PIDs are reused.
func (h *Systemd) FindLogins(ctx context.Context, pids []int) (list []Login, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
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

// SyncJournal blocks until journald has stored or dropped every message that was logged before the
// call.
func (h *Systemd) SyncJournal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	if err := h.newCommand(ctx, "journalctl", "--sync").Run(); err != nil {
		return fmt.Errorf("journalctl --sync: %w", err)
	}
	return nil
}

// HasJournal reports whether the journal is readable and actually stores entries.
func (h *Systemd) HasJournal(ctx context.Context) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := h.readJournal(ctx, []string{"--lines=1"}, func([]byte) { found = true })
	return err == nil && found
}

func (h *Systemd) readLogins(ctx context.Context, found func(Login), args ...string) error {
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

// readJournal runs journalctl and calls read with the JSON line of each entry that matches args. Only
// entries that root's processes wrote during this boot are included.
func (h *Systemd) readJournal(ctx context.Context, args []string, read func(line []byte)) error {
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
		cancel() // kill journalctl, since its output will not be read
	}

	if err := errors.Join(lines.Err(), cmd.Wait()); err != nil {
		return fmt.Errorf("journalctl: %w", err)
	}
	return nil
}
