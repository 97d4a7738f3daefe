package shell

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"rolekey/internal/paths"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// copyReport is the JSON output of "gnt-cluster copyfile".
type copyReport struct {
	File    string       `json:"file"`
	Results []copyResult `json:"results"`
	Offline []string     `json:"offline"` // nodes that were skipped because they are offline

	// Unconfirmed lists the nodes that match --tag but were skipped, because the administrator has not
	// confirmed that tag on them.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
}

type copyResult struct {
	Node  string `json:"node"`
	OK    bool   `json:"ok"`
	Error string `json:"error"`
}

// NewCopyfileCommand returns the "gnt-cluster copyfile" command.
func NewCopyfileCommand(a *core.App) *cobra.Command {
	var targets sshTargets
	var second bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "copyfile [-n NODE]... [--tag TAG]... FILE",
		Short:   "Copy a file to all or selected nodes over SSH",
		Example: "  gnt-cluster copyfile /etc/motd\n  gnt-cluster copyfile -n node2 -n node3 /etc/rolekey/hooks/node-add-post.d/notify",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			file, err := openCopy(a.Client.Layout, args[0])
			if err != nil {
				return err
			}
			defer file.Close()

			selected, err := selectOnlineNodes(cmd.Context(), a, targets)
			if err != nil {
				return err
			}

			report := copyReport{File: file.path, Results: []copyResult{}, Offline: selected.offline, Unconfirmed: selected.unconfirmed}
			work := planCopies(a, file, omitLocalNode(cmd.Context(), a, selected.nodes), second)
			failed, err := runCopies(cmd.Context(), a, work, targets.parallel, &report)

			if err == nil && a.AsJSON {
				err = a.PrintJSON(report)
			}
			if err == nil && failed > 0 {
				err = &console.ExitError{Code: console.ExitFailed, Text: fmt.Sprintf("%s was not copied to %d of %d node(s)", file.path, failed, len(report.Results))}
			}
			return err
		},
	})

	targets.addFlags(cmd.Flags(), "copy it to")
	cmd.Flags().BoolVar(&second, "use-replication-network", false, "connect to the nodes' secondary addresses")
	return cmd
}

// omitLocalNode removes this node from the list, because it already has the file.
func omitLocalNode(ctx context.Context, a *core.App, nodes []wire.Node) []wire.Node {
	status, err := a.Client.FetchNodeStatus(ctx)
	if err != nil {
		// This node's name is unknown, so keep all nodes. At worst the file is copied onto itself.
		return nodes
	}
	var out []wire.Node
	for _, n := range nodes {
		if n.Name != status.Name {
			out = append(out, n)
		}
	}
	return out
}

func planCopies(a *core.App, file *copyFile, nodes []wire.Node, second bool) (work []sshTask) {
	for _, n := range nodes {
		to := string(n.Name)
		if second {
			to = n.SIP.String()
		}
		work = append(work, sshTask{node: n, to: to, command: file.buildCommand(), stdin: file.newReader(), fetchRoute: a.FetchSSHRoute})
	}
	return work
}

func runCopies(ctx context.Context, a *core.App, work []sshTask, atOnce int, report *copyReport) (failed int, err error) {
	err = runSSHTasks(ctx, a, work, atOnce, func(d sshResult) {
		r := copyResult{Node: string(d.node.Name), OK: !d.hasFailed()}
		if !r.OK {
			failed++
			r.Error = copyFailure(d)
			a.PrintNote("Copy of %s to node %s failed: %s", report.File, r.Node, r.Error)
		}
		report.Results = append(report.Results, r)
	})
	return failed, err
}

func copyFailure(d sshResult) string {
	said := strings.TrimSpace(d.output)
	switch {
	case said != "" && errors.Is(d.err, errNotRun):
		return fmt.Sprintf("%s: %v", said, d.err)
	case said != "":
		return said
	case d.err != nil:
		return d.err.Error()
	}
	return fmt.Sprintf("exit code %d", d.code)
}

// copyFile is an open file that will be copied.
type copyFile struct {
	*os.File
	path  string
	mode  uint32
	owner string // UID:GID
	size  int64
	sum   string // SHA-256, in hex
}

// openCopy opens the file at path for copying to other nodes. It rejects relative paths, anything but
// regular files, and files in Rolekey's state directory, which holds this node's keys.
func openCopy(at paths.Layout, path string) (*copyFile, error) {
	if !filepath.IsAbs(path) {
		return nil, console.UsageErrorf("%s: want an absolute path, because it must be the same on all nodes", path)
	}

	path = filepath.Clean(path)
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, &core.PrereqError{Class: "environment_error", Text: fmt.Sprintf("File %s cannot be copied: %v", path, err)}
	}

	for _, own := range []string{paths.Layout{}.StateDir(), at.StateDir()} {
		if isInside(own, real) || isInside(own, path) {
			return nil, &core.PrereqError{
				Class: "wrong_input",
				Text:  fmt.Sprintf("File %s is this node's own state: keys and certificates are never copied", path),
				Hint:  "a node that lacks a key gets a new one automatically; see gnt-cluster verify",
			}
		}
	}

	// O_NONBLOCK keeps the call from hanging if the path is a named pipe.
	f, err := os.OpenFile(real, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, &core.PrereqError{Class: "environment_error", Text: fmt.Sprintf("File %s cannot be copied: %v", path, err)}
	}

	c, err := statCopyFile(f, path)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return c, nil
}

func isInside(dir, path string) bool {
	if real, err := filepath.EvalSymlinks(dir); err == nil && strings.HasPrefix(path, real+"/") {
		return true
	}
	return strings.HasPrefix(path, dir+"/")
}

func statCopyFile(f *os.File, path string) (*copyFile, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("examine file: %w", err)
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || !info.Mode().IsRegular() {
		return nil, &core.PrereqError{Class: "wrong_input", Text: fmt.Sprintf("%s is not a regular file", path)}
	}

	c := &copyFile{File: f, path: path, mode: uint32(st.Mode) & 0o7777, owner: fmt.Sprintf("%d:%d", st.Uid, st.Gid), size: info.Size()}
	sum := sha256.New()
	if _, err := io.Copy(sum, c.newReader()); err != nil {
		return nil, fmt.Errorf("read file: %w", err)
	}
	c.sum = hex.EncodeToString(sum.Sum(nil))
	return c, nil
}

// newReader returns a new reader of the whole file. Several may be used concurrently.
func (c *copyFile) newReader() io.Reader { return io.NewSectionReader(c.File, 0, c.size) }

// copyScript is the shell script that runs on each node and receives the file on standard input. It
// verifies the size and checksum, because a broken connection looks like end of file. It syncs the
// temporary copy before renaming it, so that a power failure cannot leave an empty file. A failure to
// sync the directory is ignored, since not every file system supports that.
const copyScript = `umask 077; f=$1; test -d "$f" && { echo "$f is a directory there"; exit 1; }; ` +
	`t=$(mktemp "$(dirname "$f")/.rolekey-copy.XXXXXXXX") || exit 1; trap "rm -f \"\$t\"" EXIT; trap "exit 1" HUP INT TERM PIPE; ` +
	`cat >"$t" || exit 1; test "$(wc -c <"$t")" -eq "$4" || { echo "the file has not arrived whole"; exit 1; }; ` +
	`if command -v sha256sum >/dev/null; then set -- "$@" $(sha256sum <"$t"); test "$6" = "$5" || { echo "the file has changed on its way"; exit 1; }; fi; ` +
	`sync "$t" && chown "$2" "$t" && chmod "$3" "$t" && mv -f "$t" "$f" && { sync "$(dirname "$f")" 2>/dev/null || true; }`

// buildCommand returns the remote command line that runs copyScript for this file. It invokes sh
// explicitly, so it works with any login shell.
func (c *copyFile) buildCommand() string {
	return fmt.Sprintf("exec sh -c %s copyfile %s %s %o %d %s", safetext.QuoteWordAlways(copyScript),
		safetext.QuoteWordAlways(c.path), c.owner, c.mode, c.size, c.sum)
}
