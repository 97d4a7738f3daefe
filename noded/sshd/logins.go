package sshd

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"rolekey/sshkeys"
)

// Logins describes whether sshd accepts the logins of the candidates, and from which files it reads
// their keys.
type Logins struct {
	// Targets are the files to which noded writes the cluster's keys: for each kind of login, one of
	// the files that sshd reads. It is empty if AuthorizedKeysFile has no files, or only glob patterns.
	Targets []sshkeys.File

	// Others are the other files that sshd reads keys from. The cluster's keys stay there
	// only while the running sshd may need them.
	Others []sshkeys.File

	verdicts []verdict
	ignored  []string   // messages about an authorized_keys setting in noded.toml that has no effect
	unplaced []string   // messages about AuthorizedKeysFile settings that have only glob patterns
	lists    [][]string // for each kind of login, the non-pattern files that sshd reads, in order
	unusable []string   // glob patterns and unexpanded paths from noded.toml; never chosen as Targets
	skipped  []string   // files that sshd reads before one of Targets, but that were not chosen
	unread   string     // the key file set in noded.toml, if sshd does not read it for the account
	chosen   bool       // true if each element of lists starts with the key file set in noded.toml
	lax      bool       // sshd runs with StrictModes no

	revocationFiles []string // the files in RevokedKeys, on whose content the verdicts depend
}

// Reads returns the paths of the files that sshd reads keys from.
func (l *Logins) Reads() []string {
	var list []string
	for _, f := range slices.Concat(l.Targets, l.Others) {
		list = append(list, f.Path)
	}
	return list
}

// ListPossibleFiles returns the paths outside l.Targets that may contain Rolekey's block of keys:
//   - the paths in l.Others;
//   - the files that match a configured glob pattern;
//   - configured paths with a glob pattern or unexpanded % tokens, taken literally. Releases up to 0.3
//     created files with such names.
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

// read adds to l the key files that sshd reads for the given account under the configuration c. The
// parameter named is the authorized_keys setting of noded.toml. If that setting specifies a file,
// the file is put first.
func (l *Logins) read(c sshkeys.Config, a sshkeys.Account, v sshkeys.Version, named string) error {
	all, err := c.AllAuthorizedKeys(a)
	l.lax = len(c.AuthorizedKeysFile) > 0 && !c.StrictModes
	l.revocationFiles = appendNonEmpty(l.revocationFiles, c.ListRevocationFiles()...)

	chosen := l.expandNamed(c, a, named)
	switch {
	case errors.Is(err, sshkeys.ErrNoAuthorizedKeysFile) && (chosen == "" || len(c.AuthorizedKeysFile) > 0):
		return nil
	case chosen != "":
		// Do not complain about a path with a space: sshd prints paths without quotes, so such a path
		// looks like several.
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

// expandNamed expands the % tokens in the parameter named, the authorized_keys setting of
// noded.toml, as sshd does for AuthorizedKeysFile. It returns "" if the setting is empty, is a glob
// pattern or has an unknown token.
func (l *Logins) expandNamed(c sshkeys.Config, a sshkeys.Account, named string) string {
	if named == "" {
		return ""
	}

	path, err := sshkeys.Config{AuthorizedKeysFile: []string{named}}.AuthorizedKeys(a)
	if c.ReadsFile(a, sshkeys.Version{}, named) {
		// sshd reads a file with literally this name (its setting escapes % as %%), so do not expand
		// it.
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

// place chooses from each of l.lists the file that gets the cluster's keys, and adds it to l.Targets.
// The remaining files go to l.Others.
func (l *Logins) place(a sshkeys.Account, r record) {
	file := func(path string) sshkeys.File {
		// The file may belong to another account. If so, set the field Lax, so that a write leaves the
		// file's owner unchanged.
		mayBeForeign := path == l.unread && !isInHome(a, path)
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

// ListNotes returns a notice for each usable key file that sshd reads before the file that holds the
// cluster's keys. The notice says how to move the keys there.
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
