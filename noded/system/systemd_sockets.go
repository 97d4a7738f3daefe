package system

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
)

// SSHSocket is a socket unit for which systemd starts sshd.
type SSHSocket struct {
	Unit       string
	Addresses  []string // listen addresses as in ListenStream: a path, vsock:CID:PORT, or HOST:PORT
	Command    string   // sshd's command line, without quoting and without words that contain variables
	LacksValue bool     // true if Command lacks an option's value because it comes from a variable
	Accepts    bool     // true if systemd starts a separate sshd for each connection (Accept=yes)

	service string
}

// IsStandard reports whether s is the socket unit that the Linux distribution ships for its sshd.
func (s SSHSocket) IsStandard() bool { return s.Unit == "ssh.socket" || s.Unit == "sshd.socket" }

// socketCache caches the result of ListSSHSockets for as long as systemd's sockets and units do not
// change.
type socketCache struct {
	mu          sync.Mutex
	fingerprint string
	list        []SSHSocket
}

// ListSSHSockets returns the active socket units that start sshd. It queries the system instance of
// systemd, to which only root can add units.
func (h *Systemd) ListSSHSockets(ctx context.Context) ([]SSHSocket, error) {
	h.sockets.mu.Lock()
	defer h.sockets.mu.Unlock()
	if fingerprint := h.fingerprintSockets(); fingerprint != h.sockets.fingerprint {
		list, err := h.querySSHSockets(ctx)
		if err != nil {
			return nil, fmt.Errorf("ask systemd for its sockets: %w", err)
		}
		h.sockets.fingerprint, h.sockets.list = fingerprint, list
	}
	return h.sockets.list, nil
}

// fingerprintSockets returns the key that validates the cached list of socket units. The key changes when
// systemd reloads its units, and when it opens or closes a socket. Client connections to systemd's unix
// sockets do not affect it.
func (h *Systemd) fingerprintSockets() string {
	const listening = "00010000"
	held := h.proc.Sockets(1)
	connections := map[string]bool{}
	// An error is harmless: connections are then not filtered out, and the key changes more often.
	table, _ := os.ReadFile(h.proc.File(1, "net/unix"))
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 6 && f[3] != listening {
			connections["socket:["+f[6]+"]"] = true
		}
	}

	fingerprint := fmt.Sprint(slices.DeleteFunc(held, func(link string) bool { return connections[link] }))
	if info, err := os.Stat(h.at.In("/run/systemd/generator")); err == nil {
		fingerprint += info.ModTime().String()
	}
	return fingerprint
}

func (h *Systemd) querySSHSockets(ctx context.Context) ([]SSHSocket, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	text, err := h.newCommand(ctx, "systemctl", "show", "--property=Id,ActiveState,Listen,Accept,Triggers", "*.socket").Output()
	list := parseSockets(string(text))
	if err != nil || len(list) == 0 {
		return nil, err
	}

	args := []string{"show", "--property=Names,ExecStart", "--"}
	for _, s := range list {
		args = append(args, s.service)
	}
	text, err = h.newCommand(ctx, "systemctl", args...).Output()
	commands := parseSSHCommands(string(text))

	for i, s := range list {
		list[i].Command, list[i].LacksValue = omitVariables(commands[s.service])
	}
	return slices.DeleteFunc(list, func(s SSHSocket) bool { return s.Command == "" }), err
}

// parseSockets parses the output of "systemctl show" and returns the socket units that are active and
// listen on a stream socket, sorted by name.
func parseSockets(text string) (list []SSHSocket) {
	for unit := range strings.SplitSeq(text, "\n\n") {
		values := parseValues(unit)
		s := SSHSocket{Unit: values["Id"], Accepts: values["Accept"] == "yes"}
		for line := range strings.SplitSeq(unit, "\n") {
			if address, ok := strings.CutSuffix(line, " (Stream)"); ok {
				s.Addresses = append(s.Addresses, strings.TrimPrefix(address, "Listen="))
			}
		}

		name := strings.TrimSuffix(s.Unit, ".socket")
		triggered, _, _ := strings.Cut(values["Triggers"], " ")
		s.service = cmp.Or(triggered, name+".service")
		if s.Accepts {
			// With Accept=yes the service is a template. systemctl can show a template only as an
			// instance, so make up an instance name.
			name, _, _ = strings.Cut(name, "@")
			s.service = name + "@rolekey.service"
		}

		if values["ActiveState"] == "active" && len(s.Addresses) > 0 {
			list = append(list, s)
		}
	}

	slices.SortFunc(list, func(a, b SSHSocket) int { return strings.Compare(a.Unit, b.Unit) })
	return list
}

// parseSSHCommands parses the output of "systemctl show" and returns the command lines of the services
// that run sshd, keyed by each name and alias of the service.
func parseSSHCommands(text string) map[string]string {
	commands := map[string]string{}
	for unit := range strings.SplitSeq(text, "\n\n") {
		values := parseValues(unit)
		program, rest, _ := strings.Cut(values["ExecStart"], " ; argv[]=")
		for name := range strings.FieldsSeq(values["Names"]) {
			if strings.Contains(path.Base(program), "sshd") {
				commands[name], _, _ = strings.Cut(rest, " ; ")
			}
		}
	}
	return commands
}

// omitVariables removes from a command line every word that contains a variable, because systemctl does
// not expand variables. lacksValue is true if a removed word was part of an option or its value.
func omitVariables(command string) (rest string, lacksValue bool) {
	var words []string
	previous := ""
	for word := range strings.FieldsSeq(command) {
		if !strings.Contains(word, "$") {
			words = append(words, word)
		} else if word[0] != '$' || previous == "-o" || previous == "-f" {
			lacksValue = true
		}
		previous = word
	}
	return strings.Join(words, " "), lacksValue
}
