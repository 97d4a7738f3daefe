package system

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// FindOfferLine returns the entry in which sshd logged, at the level of a login, the end of a connection from the
// given client. The connection must have begun after the time since, on CLOCK_MONOTONIC. The result is zero if there
// is no such entry, or if the entry of a login would have been dropped in its place.
func (h *Systemd) FindOfferLine(ctx context.Context, client netip.AddrPort, since time.Duration) (line Mark, err error) {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()

	// sshd exits right after this message, so journald often cannot tell the sender's program or unit.
	args := []string{"--reverse", "_BOOT_ID=" + h.boot, "_UID=0", "_TRANSPORT=syslog", "PRIORITY=" + strconv.Itoa(infoLevel)}
	endpoint := fmt.Sprintf(" %s port %d", client.Addr().Unmap().WithZone(""), client.Port())
	hasProgram := false

	_, err = h.runJournalctl(ctx, slices.Concat(entryOptions, args), func(text []byte) bool {
		var e entry
		if json.Unmarshal(text, &e) != nil {
			return true
		}
		if e.monotonic() < since-time.Second { // journald's timestamp can precede the message
			return false
		}

		if strings.Contains(e.Message+" ", endpoint+" ") || strings.Contains(e.Message, endpoint+":") {
			line = Mark{Boot: h.boot, Cursor: e.Cursor, At: e.monotonic(), Time: time.UnixMicro(e.Realtime).UTC()}
			hasProgram = e.Exe != ""
		}
		return line.Cursor == ""
	})
	if err != nil || line.Cursor == "" || hasProgram {
		return line, err
	}

	// journald applies a unit's LogLevelMax only to the senders that it can identify.
	isQuiet, err := h.hasQuietSSHDUnit(ctx)
	if isQuiet {
		return Mark{}, nil
	}
	return line, err
}

// hasQuietSSHDUnit reports whether the LogLevelMax of sshd's unit is below info.
func (h *Systemd) hasQuietSSHDUnit(ctx context.Context) (bool, error) {
	out, err := h.newCommand(ctx, "systemctl", "show", "--value", "--property=LogLevelMax", "ssh.service", "sshd.service").Output()
	if err != nil {
		return false, fmt.Errorf("systemctl show: %w", err)
	}

	return slices.ContainsFunc(strings.Fields(string(out)), func(value string) bool {
		level, ok := parseLevel(value)
		return ok && level < infoLevel
	}), nil
}
