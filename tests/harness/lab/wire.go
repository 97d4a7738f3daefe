package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// maxMessage limits the size in bytes of a request on the control socket. The largest part of any
// request is the environment for opExec.
const maxMessage = 8 << 20

// The operations that clients can request on the control socket of the cluster's supervisor process.
const (
	opStatus    = "status"
	opStart     = "start"
	opStop      = "stop"
	opKill      = "kill"
	opExec      = "exec"
	opPartition = "partition"
	opBlock     = "block"
	opHeal      = "heal"
	opIdentify  = "identify"
	opDetach    = "detach"
	opDown      = "down"
)

// request is the JSON message that a client sends on the control socket, one per connection. It is
// preceded by a single byte, whose ancillary data carries the file descriptors for opExec.
type request struct {
	Op     string            `json:"op"`
	Nodes  []string          `json:"nodes,omitempty"`
	Daemon string            `json:"daemon,omitempty"`
	Signal int               `json:"signal,omitempty"`
	Port   uint16            `json:"port,omitempty"`
	Argv   []string          `json:"argv,omitempty"`
	Env    []string          `json:"env,omitempty"`
	Dir    string            `json:"dir,omitempty"`
	UUIDs  map[string]string `json:"uuids,omitempty"`
}

// reply is the response to a request on the control socket. An opExec request gets two replies, the
// first with PID and the second with Exit. All other requests get one.
type reply struct {
	PID   int       `json:"pid,omitempty"`
	Exit  *int      `json:"exit,omitempty"`
	State *State    `json:"state,omitempty"`
	Error *labError `json:"error,omitempty"`
}

// labError is an error that keeps its kind when it is sent over the socket.
type labError struct {
	Kind string `json:"kind,omitempty"`
	Text string `json:"text"`
}

// Kinds of labError that clients distinguish.
const (
	kindNoNamespaces = "no_namespaces"
	kindUnknownNode  = "unknown_node"
	kindNotFound     = "not_found"
)

// ErrNoNamespaces means that the kernel, or this user's rights, do not allow the namespaces
// that partitions need.
var ErrNoNamespaces error = &labError{Kind: kindNoNamespaces, Text: "no network namespace"}

// ErrUnknownNode means that the cluster has no node with that name.
var ErrUnknownNode error = &labError{Kind: kindUnknownNode, Text: "no such node"}

// ErrNotFound means that a command does not exist.
var ErrNotFound error = &labError{Kind: kindNotFound, Text: "command not found"}

// ErrNeedsRoot is returned if a user other than root requests IsolationNetns, whose namespaces only
// root can create.
var ErrNeedsRoot = errors.New("isolation netns needs root: become root, or use isolation loopback")

// ErrNotRunning means that no cluster runs in the directory.
var ErrNotRunning = errors.New("no cluster runs here")

// Error implements error.
func (e *labError) Error() string { return e.Text }

// Is makes errors of the same kind equal for errors.Is.
func (e *labError) Is(target error) bool {
	var t *labError
	return errors.As(target, &t) && t.Kind != "" && t.Kind == e.Kind
}

// kindf returns a labError of the given kind with a formatted message.
func kindf(kind, format string, args ...any) error {
	return &labError{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

// toWire converts err to a labError that can be sent in a reply. If err wraps a labError, its Kind is
// preserved.
func toWire(err error) *labError {
	out := &labError{Text: err.Error()}
	if e, ok := errors.AsType[*labError](err); ok {
		out.Kind = e.Kind
	}
	return out
}

// viaDir shortens a socket path. It opens the socket's directory, and returns an equivalent path under
// /proc/self/fd. A socket address may have only 107 bytes, but the cluster's directory alone can have
// 120. The caller must close dir after using the short path.
func viaDir(path string) (short string, dir *os.File, err error) {
	dir, err = os.OpenFile(filepath.Dir(path), syscall.O_DIRECTORY, 0)
	if err != nil {
		return "", nil, fmt.Errorf("open socket directory: %w", err)
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), dir, nil
}

// listenUnix listens on a Unix socket at path that only its owner may use. It replaces an existing
// socket.
func listenUnix(path string) (*net.UnixListener, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("remove old socket: %w", err)
	}

	short, dir, err := viaDir(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: short, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}

	// Do not unlink on Close, because the short path is invalid once dir is closed. cleanFiles removes
	// the socket by its real path.
	l.SetUnlinkOnClose(false)
	if err := os.Chmod(path, 0o600); err != nil {
		l.Close()
		return nil, fmt.Errorf("protect socket: %w", err)
	}
	return l, nil
}

// dialUnix connects to the socket at path.
func dialUnix(ctx context.Context, path string) (*net.UnixConn, error) {
	short, dir, err := viaDir(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", short)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UnixConn), nil
}

// writeRequest sends req and files. No line break follows the JSON text, because the receiver's decoder
// could leave it unread, and serveExec would then take it for a signal.
func writeRequest(conn *net.UnixConn, req request, files []*os.File) error {
	text, err := json.Marshal(req)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	fds := make([]int, len(files))
	for i, f := range files {
		fds[i] = int(f.Fd())
	}
	var oob []byte
	if len(fds) > 0 {
		oob = syscall.UnixRights(fds...)
	}

	if _, _, err := conn.WriteMsgUnix([]byte{'R'}, oob, nil); err != nil {
		return fmt.Errorf("send request: %w", err)
	}
	if _, err := conn.Write(text); err != nil {
		return fmt.Errorf("send request: %w", err)
	}
	return nil
}

// readRequest reads what writeRequest sent. The caller closes the files.
func readRequest(conn *net.UnixConn) (req request, files []*os.File, err error) {
	var first [1]byte
	oob := make([]byte, syscall.CmsgSpace(8*4))
	n, oobn, _, _, err := conn.ReadMsgUnix(first[:], oob)
	if err != nil {
		return req, nil, fmt.Errorf("read request: %w", err)
	}
	files, err = receivedFiles(oob[:oobn])
	if err != nil {
		return req, files, err
	}
	if n != 1 || first[0] != 'R' {
		return req, files, errors.New("read request: the message is not a request")
	}

	dec := json.NewDecoder(io.LimitReader(conn, maxMessage))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&req); err != nil {
		return req, files, fmt.Errorf("read request: %w", err)
	}
	return req, files, nil
}

func receivedFiles(oob []byte) ([]*os.File, error) {
	if len(oob) == 0 {
		return nil, nil
	}
	msgs, err := syscall.ParseSocketControlMessage(oob)
	if err != nil {
		return nil, fmt.Errorf("read file descriptors: %w", err)
	}

	var files []*os.File
	for i := range msgs {
		fds, err := syscall.ParseUnixRights(&msgs[i])
		if err != nil {
			return files, fmt.Errorf("read file descriptors: %w", err)
		}
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "received"))
		}
	}
	return files, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}
