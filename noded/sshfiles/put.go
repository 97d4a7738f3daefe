package sshfiles

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// blockWrite holds the state of one attempt to write the cluster's block to all key files.
type blockWrite struct {
	*Files
	set   *sshd.Settings
	block sshkeys.Block

	reports map[string]sshkeys.Report // the result for each file that gets the block, by path
	marked  []string                  // the files that got keys; each needs a marker (presenceFile)
}

// writeBlock writes the block b to the files in set.Targets. It also writes b to each key file that was
// used earlier, as long as the running sshd may need that file. It returns a report for each of these
// files.
//
// If sshd reads no key file at all, writeBlock succeeds, because that configuration gives nobody
// unwanted access.
func (f *Files) writeBlock(ctx context.Context, set *sshd.Settings, b sshkeys.Block) (map[string]sshkeys.Report, error) {
	b.Listed = f.history().HasKey
	p := blockWrite{Files: f, set: set, block: b, reports: map[string]sshkeys.Report{}}
	before := f.places().list()
	earlier := f.listEarlier(set)
	all := appendMissing(slices.Clone(before), earlier...)
	if b.Len() > 0 {
		all = appendMissing(all, listPaths(set.Targets)...)
	}
	// Save the list before writing any key file, so that the next run finds them all after a crash.
	f.places().replace(all)

	var superseded, done []string
	accepted, err := p.writeTargets()
	f.keys.accepted = accepted
	if accepted {
		superseded = f.cfg.SSHD.SelectSuperseded(ctx, set, earlier)
	}
	for _, path := range earlier {
		unused := slices.Contains(superseded, path)
		if writeErr := p.writeEarlier(set.EarlierFile(path), unused); writeErr != nil {
			err = errors.Join(err, fmt.Errorf("old keys of the cluster may be left in %s: %w", path, writeErr))
		} else if unused {
			f.cfg.Log.Info("sshd reads the cluster's keys from another file", zap.String("earlier file", path))
			done = append(done, path)
		}
	}
	f.places().replace(slices.DeleteFunc(all, func(path string) bool { return slices.Contains(done, path) }))

	for _, path := range p.marked {
		f.presenceKeeper.keepPresence(path, !slices.Contains(before, path))
	}
	f.presenceKeeper.deletePresence(before, p.marked)
	return p.reports, err
}

// writeTargets writes the block to each file in p.set.Targets. accepted is true if all writes succeeded
// and the files pass sshd's StrictModes checks.
func (p *blockWrite) writeTargets() (accepted bool, err error) {
	accepted = true
	for _, file := range p.set.Targets {
		report, applyErr := p.asWriter(file).Apply(p.block)
		p.reports[file.Path] = report
		err = errors.Join(err, applyErr)
		accepted = accepted && applyErr == nil && len(report.Unsafe) == 0
		if p.block.Len() > 0 && !errors.Is(applyErr, sshkeys.ErrUnsafe) {
			p.marked = append(p.marked, file.Path)
		}
	}
	return accepted, err
}

// writeEarlier updates the block in a key file that was used earlier, or removes the block if unused is
// true. It never creates the file, and returns an error only if old keys may be left in it.
func (p *blockWrite) writeEarlier(file sshkeys.File, unused bool) error {
	if isTarget(p.set, file.Path) || atomicfile.Missing(file.Path) {
		return nil
	}

	b := p.block
	had := p.hasBlock(file.Path)
	if unused {
		b = b.Without()
	}
	if !had && b.Len() == 0 {
		return nil
	}

	report, err := p.asWriter(file).Apply(b)
	if err == nil && b.Len() > 0 {
		// Do not report unsafe permissions: sshd may not even read this file, so they lock nobody out.
		report.Unsafe = nil
		p.reports[file.Path] = report
		p.marked = append(p.marked, file.Path)
	}

	if !had {
		return nil
	}
	if target := resolveLink(file); err != nil && target != "" {
		return fmt.Errorf("%w; it leads to %s: delete the ROLEKEY markers "+
			"and the lines with a comment rolekey:... there (noded check prints the command)", err, target)
	}
	return err
}

// resolveLink returns the real path of file if a symbolic link keeps noded from writing it. Otherwise
// it returns "".
func resolveLink(file sshkeys.File) string {
	file.Lax = true
	target, err := filepath.EvalSymlinks(file.Path)
	if err != nil || target == file.Path || !errors.Is(file.Fit(), sshkeys.ErrUnsafe) {
		return ""
	}
	return target
}

// ListLinkedBlocks returns the real paths of the key files that contain the cluster's keys but lie
// behind a symbolic link. noded does not write such files, so it cannot revoke keys there.
func (f *Files) ListLinkedBlocks(set *sshd.Settings) (paths []string) {
	for _, path := range f.listEarlier(set) {
		if target := resolveLink(set.File(path)); target != "" && !isTarget(set, path) && f.hasBlock(path) {
			paths = appendMissing(paths, target)
		}
	}
	return paths
}

func isTarget(set *sshd.Settings, path string) bool {
	return slices.ContainsFunc(set.Targets, func(t sshkeys.File) bool { return isSameFile(t.Path, path) })
}
