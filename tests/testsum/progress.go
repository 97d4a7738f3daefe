package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/tests/harness/checkout"
)

// progress records which packages have passed the systems suite, so that a later run on the same tree
// continues with the others. The record is a file with one package on each line. It lies in the user's
// cache, so all clones of the same tree share it.
//
// The summary's mutex guards a progress while tests run. A nil progress records nothing.
type progress struct {
	root string // the top of the tree
	key  string // see computeKey
	path string

	passed map[string]bool
	runs   map[string]int  // the number of runs of go test in which a package has yet to finish
	failed map[string]bool // the packages that have failed in one of their runs
	err    error           // why a package that has passed was not recorded
}

// openProgress reads the record for the tree at root.
func openProgress(root string) (*progress, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	key, err := computeKey(root)
	if err != nil {
		return nil, err
	}

	p := &progress{
		root:   root,
		key:    key,
		path:   filepath.Join(cache, "rolekey", "systems", key),
		passed: map[string]bool{},
		runs:   map[string]int{},
		failed: map[string]bool{},
	}
	text, err := os.ReadFile(p.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		// A line that a crash has cut could be the name of another package.
		if name, isWhole := strings.CutSuffix(line, "\n"); isWhole {
			p.passed[name] = true
		}
	}
	return p, os.MkdirAll(filepath.Dir(p.path), 0o755)
}

// computeKey returns a hash of all that selects what the tests do: the files of the tree, Go's version,
// and the environment variables of Go's flags and of Rolekey's tests.
func computeKey(root string) (string, error) {
	tree, err := checkout.HashTree(root)
	if err != nil {
		return "", fmt.Errorf("read the source tree: %w", err)
	}

	settings := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !strings.HasPrefix(v, "ROLEKEY_") && !strings.HasPrefix(v, "GOFLAGS=")
	})
	slices.Sort(settings)
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s %q", tree, settings))), nil
}

func (p *progress) hasPassed(name string) bool { return p != nil && p.passed[name] }

// expectRuns announces that the package has n more runs of go test. Announce a run before the package's
// other runs have finished.
func (p *progress) expectRuns(name string, n int) {
	if p != nil {
		p.runs[name] += n
	}
}

// finishRun records the package if this was its last run, and all of its runs have passed.
func (p *progress) finishRun(name string, hasPassed bool) {
	if p == nil {
		return
	}
	p.runs[name]--
	p.failed[name] = p.failed[name] || !hasPassed
	if p.runs[name] != 0 || p.failed[name] {
		return
	}

	if err := p.appendPackage(name); err != nil {
		p.err = err
		return
	}
	p.passed[name] = true
}

func (p *progress) appendPackage(name string) error {
	// Tests are built as they start, so they may have come from a changed tree.
	key, err := computeKey(p.root)
	if err != nil {
		return err
	}
	if key != p.key {
		return errors.New("the tree has changed during the run")
	}

	file, err := os.OpenFile(p.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteString(name + "\n")
	return errors.Join(err, file.Close())
}

// printOpen prints which of all packages have not passed for this tree yet.
func (p *progress) printOpen(out io.Writer, all []string) {
	open := slices.DeleteFunc(slices.Clone(all), p.hasPassed)
	fmt.Fprintf(out, "\n%d of %d packages have passed for this tree. To test them again, delete %s\n", len(all)-len(open), len(all), p.path)
	if p.err != nil {
		fmt.Fprintf(out, "Some packages have passed, but were not recorded: %v\n", p.err)
	}
	if len(open) > 0 {
		fmt.Fprintf(out, "still open:\n  %s\n", strings.Join(open, "\n  "))
	}
}
