package sshd

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/sshkeys"
)

// Logins tells how sshd treats the logins of the candidates, and from which files it reads
// their keys.
type Logins struct {
	// Targets are the files that the cluster's keys belong in: for each login, one of
	// those that sshd reads. There is none if sshd reads no file, or only patterns.
	Targets []sshkeys.File
	// Others are the other files that sshd reads keys from. The cluster's keys stay there
	// only while the running sshd may need them.
	Others []sshkeys.File

	verdicts []verdict
	ignored  []string   // why sshd may not read the cluster's keys
	unplaced []string   // the settings that have only patterns
	lists    [][]string // the plain files that sshd reads for a login, in their order
	unusable []string   // patterns, and paths of noded.toml with tokens: they are never targets
	skipped  []string   // sshd reads them before a target
	unread   string     // the file that noded.toml names, if sshd does not read it for the account
	chosen   bool       // noded.toml names the first file of each list
	lax      bool       // sshd runs with StrictModes no
}

// Reads returns the paths of the files that sshd reads keys from.
func (l *Logins) Reads() []string {
	var list []string
	for _, f := range slices.Concat(l.Targets, l.Others) {
		list = append(list, f.Path)
	}
	return list
}

// ListPossibleFiles returns the paths besides the targets at which the configuration suggests that
// a block may be: the other files, those that patterns match, and those named like a pattern or
// with tokens, which releases up to 0.3 have created.
func (l *Logins) ListPossibleFiles() []string {
	var list []string
	for _, f := range l.Others {
		list = append(list, f.Path)
	}
	for _, path := range l.unusable {
		list = appendNonEmpty(list, append(sshkeys.ExpandPattern(path), path)...)
	}
	return list
}

// read notes the files that sshd reads under a configuration. The file that noded.toml
// names, if it names one, goes before them.
func (l *Logins) read(c sshkeys.Config, a sshkeys.Account, v sshkeys.Version, named string) error {
	all, err := c.AllAuthorizedKeys(a)
	l.lax = len(c.AuthorizedKeysFile) > 0 && !c.StrictModes

	chosen := l.expandNamed(c, a, named)
	switch {
	case errors.Is(err, sshkeys.ErrNoAuthorizedKeysFile) && (chosen == "" || len(c.AuthorizedKeysFile) > 0):
		return nil
	case chosen != "":
		// sshd does not quote in its output, so a path with a space comes in pieces.
		if err == nil && !c.ReadsFile(a, v, chosen) && !strings.Contains(chosen, " ") {
			l.unread = chosen
			l.ignore(fmt.Sprintf("sshd does not read %s, which noded.toml names, but %s", chosen, strings.Join(all, ", ")))
		}
		l.chosen = true
		all = append([]string{chosen}, slices.DeleteFunc(all, func(p string) bool { return p == chosen })...)
	case err != nil:
		return err
	}

	var plain []string
	for _, path := range all {
		if sshkeys.IsPattern(path) {
			l.unusable = appendNonEmpty(l.unusable, path)
		} else {
			plain = append(plain, path)
		}
	}

	if len(plain) == 0 {
		l.unplaced = appendNonEmpty(l.unplaced, c.ExplainPatterns())
	} else if !slices.ContainsFunc(l.lists, func(have []string) bool { return slices.Equal(have, plain) }) {
		l.lists = append(l.lists, plain)
	}

	return nil
}

// expandNamed returns the file that authorized_keys in noded.toml means, with the tokens of
// AuthorizedKeysFile. It returns "" if the setting is empty, or names no plain file.
func (l *Logins) expandNamed(c sshkeys.Config, a sshkeys.Account, named string) string {
	if named == "" {
		return ""
	}
	path, err := sshkeys.Config{AuthorizedKeysFile: []string{named}}.AuthorizedKeys(a)
	if c.ReadsFile(a, sshkeys.Version{}, named) { // sshd's own setting gives this very name, by %%
		path, err = filepath.Clean(named), nil
	}
	if err != nil || sshkeys.IsPattern(path) {
		l.ignore(fmt.Sprintf("noded does not use %s, which noded.toml names as authorized_keys: it is a pattern, or has an unknown token", named))
		path = ""
	}
	if path != filepath.Clean(named) {
		l.unusable = appendNonEmpty(l.unusable, named)
	}
	return path
}

func (l *Logins) ignore(why string) {
	if !slices.Contains(l.ignored, why) {
		l.ignored = append(l.ignored, why)
	}
}

// place chooses a target from each list.
func (l *Logins) place(a sshkeys.Account, r record) {
	file := func(path string) sshkeys.File {
		mayBeForeign := path == l.unread && !isInHome(a, path) // then its owner must stay
		return sshkeys.File{Path: path, Account: a, Lax: l.lax || mayBeForeign}
	}
	isFit := func(path string) bool { return file(path).Fit() == nil }

	for _, list := range l.lists {
		best := list[0]
		if !l.chosen {
			best = r.chooseFile(list, isFit)
		}

		for _, path := range list[:slices.Index(list, best)] {
			if awaitsFolder := !isPresent(path) && !isFit(path); !awaitsFolder {
				l.skipped = appendNonEmpty(l.skipped, path)
			}
		}

		if !HasPath(l.Targets, best) {
			l.Targets = append(l.Targets, file(best))
		}
	}

	for _, path := range slices.Concat(l.lists...) {
		if !HasPath(l.Targets, path) && !HasPath(l.Others, path) {
			l.Others = append(l.Others, file(path))
		}
	}
}

// ListNotes names the usable files that sshd reads before the one in which the cluster's keys stay.
func (l *Logins) ListNotes() (notes []string) {
	for _, f := range l.Others {
		if slices.Contains(l.skipped, f.Path) && f.Fit() == nil {
			notes = append(notes,
				fmt.Sprintf("the cluster's keys stay in %s, although sshd reads %s first; "+
					"unless that file is shared at times, as on Proxmox, "+
					"you can move them: set authorized_keys = %[2]q in [ssh] of noded.toml, and restart noded", l.Targets[0].Path, f.Path))
		}
	}
	return notes
}

// HasPath reports whether a file with this path is in the list.
func HasPath(list []sshkeys.File, path string) bool {
	return slices.ContainsFunc(list, func(f sshkeys.File) bool { return f.Path == path })
}
