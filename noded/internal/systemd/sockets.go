package systemd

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
	Addresses  []string // as in ListenStream: a path, vsock:CID:PORT, or HOST:PORT
	Command    string   // sshd's command line, without quotes and variables
	LacksValue bool     // a variable gives the value of an option
	Accepts    bool     // each connection gets an sshd of its own

	service string
}

// IsStandard reports whether it is the socket of the distribution's own sshd.
func (s SSHSocket) IsStandard() bool { return s.Unit == "ssh.socket" || s.Unit == "sshd.socket" }

// socketCache keeps systemd's answer while its sockets and units stay the same.
type socketCache struct {
	mu    sync.Mutex
	stamp string
	list  []SSHSocket
}

// ListSSHSockets returns the active ones. Only root can add a unit to the system's systemd.
func (h *Host) ListSSHSockets(ctx context.Context) ([]SSHSocket, error) {
	h.sockets.mu.Lock()
	defer h.sockets.mu.Unlock()
	if stamp := h.stampSockets(); stamp != h.sockets.stamp {
		list, err := h.querySSHSockets(ctx)
		if err != nil {
			return nil, fmt.Errorf("ask systemd for its sockets: %w", err)
		}
		h.sockets.stamp, h.sockets.list = stamp, list
	}
	return h.sockets.list, nil
}

// stampSockets returns a text that changes when systemd opens or closes a socket other than the
// connections to its unix sockets, and when it reloads its units.
func (h *Host) stampSockets() string {
	const listening = "00010000"
	held := h.proc.Sockets(1)
	connections := map[string]bool{}
	table, _ := os.ReadFile(h.proc.File(1, "net/unix")) // then the text changes more often
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 6 && f[3] != listening {
			connections["socket:["+f[6]+"]"] = true
		}
	}
	stamp := fmt.Sprint(slices.DeleteFunc(held, func(link string) bool { return connections[link] }))
	if info, err := os.Stat(h.at.In("/run/systemd/generator")); err == nil {
		stamp += info.ModTime().String()
	}
	return stamp
}

func (h *Host) querySSHSockets(ctx context.Context) ([]SSHSocket, error) {
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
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

// parseSockets returns the active units with streams in the output of systemctl show.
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
		if s.Accepts { // systemctl shows a template only as an instance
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

// parseSSHCommands returns the command lines of the services that run sshd, by each of their names.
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

// omitVariables deletes the words with variables from a command line, because systemctl does not
// expand them. lacksValue says that one of them belongs to an option.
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
