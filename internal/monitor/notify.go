package monitor

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// This file reports the state of a daemon to the service manager with the protocol of sd_notify(3). It
// sends datagrams with VARIABLE=value lines to the Unix socket in NOTIFY_SOCKET.
//
// Without NOTIFY_SOCKET every call does nothing and succeeds. All functions may be used
// concurrently.

// NotifyReady reports that the daemon has started.
func NotifyReady() error { return send("READY=1") }

// NotifyStopping reports that the daemon is shutting down.
func NotifyStopping() error { return send("STOPPING=1") }

// NotifyStatus sets the line that `systemctl status` shows.
func NotifyStatus(format string, args ...any) error {
	// Collapse white space, because in the sd_notify protocol a line break starts a new variable.
	text := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
	return send("STATUS=" + text)
}

// NotifyWatchdog reports that the daemon is alive.
func NotifyWatchdog() error { return send("WATCHDOG=1") }

// WatchdogInterval returns how often to call Watchdog, or 0 if the service manager does
// not expect it. The interval is half of the manager's limit, as sd_watchdog_enabled(3)
// recommends.
func WatchdogInterval() time.Duration {
	if pid := os.Getenv("WATCHDOG_PID"); pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return 0
	}
	usec, err := strconv.ParseUint(os.Getenv("WATCHDOG_USEC"), 10, 32)
	if err != nil {
		return 0
	}
	return time.Duration(usec) * time.Microsecond / 2
}

// RunWatchdog calls Watchdog periodically until ctx is done, skipping the call whenever the callback
// alive returns false. It returns nil immediately if the service manager has not enabled the watchdog.
func RunWatchdog(ctx context.Context, alive func() bool) error {
	every := WatchdogInterval()
	if every <= 0 {
		return nil
	}

	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			if !alive() {
				continue // skip the notification, so that the service manager restarts the daemon
			}
			if err := NotifyWatchdog(); err != nil {
				return err
			}
		}
	}
}

func send(state string) error {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil
	}

	// A leading @ in path needs no special handling: package net treats it as an abstract socket
	// address.
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify service manager: %w", err)
	}
	defer conn.Close()

	if _, err := conn.Write([]byte(state)); err != nil {
		return fmt.Errorf("notify service manager: %w", err)
	}
	return nil
}
