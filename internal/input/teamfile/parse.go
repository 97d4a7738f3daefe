package teamfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"

	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/input/usertext"
	"rolekey/internal/safetext"
)

// maxUnread is the number of invalid tables after which the remaining tables are skipped. It bounds the
// length of the error message.
const maxUnread = 20

// maxPlace is the length in bytes to which a TOML key is truncated in an error message.
const maxPlace = 400

// File is a parsed team file. It is well-formed, unless it was obtained from a PartialError.
type File struct {
	People []Person // the people in file order; never empty
	Unread []string // names of people whose tables are invalid or were skipped

	// Warnings describes probable mistakes that do not affect the access that the file gives.
	Warnings []string

	path string
	doc  *strictoml.Document
}

// PartialError is the error that Parse returns if a team file is invalid, but the complete list of the
// people in it could still be determined.
type PartialError struct {
	error
	File *File // partly parsed file; use it only to call ListLosses
}

// Unwrap returns the cause for errors.Is.
func (e *PartialError) Unwrap() error { return e.error }

// Parse parses text, the content of the team file at path, in any encoding that package usertext
// supports. Errors begin with the path and the line number. They never quote a private key.
func Parse(path string, text []byte) (*File, error) {
	decoded, err := usertext.Decode(text)
	if err != nil {
		before, _, _ := bytes.Cut(text, []byte{0})
		return nil, fmt.Errorf("%s:%d: %w", path, bytes.Count(before, []byte("\n"))+1, err)
	}

	f := &File{path: path}
	private := checkPrivateKeys(path, decoded)
	if f.doc, err = strictoml.ParseDecoded(path, decoded, maxEntries); errors.Is(err, strictoml.ErrOtherFormat) {
		err = fmt.Errorf("%w, with a table for each person:\n[admin.NAME]\nssh_keys = [\"ssh-ed25519 AAAA...\"]", err)
	} else if errors.Is(err, strictoml.ErrNoStatement) {
		err = fmt.Errorf(`%w: want [admin.NAME] with no blank in NAME, or a line such as ssh_keys = ["…"]`, err)
	}
	if err != nil {
		return nil, cmp.Or(private, err)
	}

	err = cmp.Or(private, f.readPeople())
	if err == nil {
		return f, nil
	}

	switch conflict := f.doc.CheckConflictMarkers(); {
	case conflict != nil:
		// The file is valid TOML, so the merge conflict marker is inside a multi-line string.
		return nil, cmp.Or(private, conflict)
	case len(f.People) == 0 || slices.ContainsFunc(f.doc.Keys, f.mayHidePerson):
		return nil, err
	}
	return nil, &PartialError{err, f}
}

// checkPrivateKeys returns an error if text contains a private key, even in a comment.
func checkPrivateKeys(path string, text []byte) error {
	at := pubkeys.FindPrivate(text)
	if at < 0 {
		return nil
	}
	return fmt.Errorf("%s:%d: %w. Give the public key, and make a new pair if others may have seen this file",
		path, bytes.Count(text[:at], []byte("\n"))+1, pubkeys.ErrPrivate)
}

// readPeople fills f.People from the file's tables, and records the people whose tables are invalid in
// f.Unread. The returned error joins the first error of each invalid table.
func (f *File) readPeople() error {
	var errs []error
	seen := map[string]bool{}
	unread := map[string]bool{}
	told := map[string]bool{}
	for _, key := range f.doc.Keys {
		err := f.checkKey(key)
		owner := toml.Key(key[:min(len(key), 2)]).String()
		if isTold := told[owner] || told[toml.Key(key[:1]).String()]; err != nil && !isTold && len(errs) < maxUnread {
			told[owner] = true
			errs = append(errs, errors.New(safetext.Line(fmt.Sprintf("%s: %v", f.nameLine(f.doc.Line(key...)), err))))
		}

		if len(key) < 2 || key[0] != table {
			continue
		}
		unread[key[1]] = unread[key[1]] || err != nil
		if !seen[key[1]] {
			seen[key[1]] = true
			f.People = append(f.People, Person{Name: key[1]})
		}
	}

	if len(f.People) == 0 {
		return cmp.Or(errors.Join(errs...), fmt.Errorf("%s: the file lists nobody: want a table [admin.NAME] for each person", f.path))
	}

	if err := f.checkSize(); err != nil {
		for _, p := range f.People {
			f.Unread = append(f.Unread, p.Name)
		}
		return err
	}

	for i := range f.People {
		p := &f.People[i]
		if unread[p.Name] || len(f.Unread) >= maxUnread {
			f.Unread = append(f.Unread, p.Name)
		} else if err := f.readPerson(p); err != nil {
			f.Unread = append(f.Unread, p.Name)
			errs = append(errs, err)
		}
	}

	if len(f.Unread) > maxUnread {
		errs = append(errs, fmt.Errorf("%s: %d more tables were not checked", f.path, len(f.Unread)-maxUnread))
	}
	return errors.Join(errs...)
}

// checkSize returns an error if the file has too many people or SSH keys to parse them quickly.
func (f *File) checkSize() error {
	if len(f.People) > maxPeople {
		return fmt.Errorf("%s: more than %d people", f.nameLine(f.doc.Line(table, f.People[maxPeople].Name)), maxPeople)
	}

	keys := 0
	for _, p := range f.People {
		list, _ := f.doc.Value(table, p.Name, FieldKeys).([]any)
		keys += len(list)
		if keys > maxKeys {
			return f.errorAt(Place{Name: p.Name, Field: FieldKeys}, fmt.Errorf("the file has more than %d SSH keys", maxKeys))
		}
	}
	return nil
}

// mayHidePerson reports whether a TOML key may belong to a person whose [admin.NAME] header is
// malformed or missing. In that case f.People may be incomplete.
func (f *File) mayHidePerson(key []string) bool {
	switch f.doc.Value(key...).(type) {
	case map[string]any, []map[string]any:
		return f.checkKey(key) != nil
	}
	if key[0] == table {
		return len(key) != 3
	}
	return len(key) > 1 || slices.Contains(Fields, key[0])
}

// checkKey returns an error if key is not a TOML key or table that a team file may contain.
func (f *File) checkKey(key toml.Key) error {
	isTable := func(depth int) bool {
		_, ok := f.doc.Value(key[:min(depth, len(key))]...).(map[string]any)
		return ok
	}

	switch {
	case len(key) < 3 && slices.Contains(Fields, key[len(key)-1]) && !isTable(2):
		return fmt.Errorf("%s belongs to nobody: want a line [admin.NAME] above it", key[len(key)-1])
	case key[0] != table:
		return fmt.Errorf("unknown key %.80q: want a table [admin.NAME] for each person", key.String())
	case !isTable(1) || !isTable(2):
		return fmt.Errorf("%.80s is no table: want [admin.NAME], in single brackets", key)
	case len(key) < 3 || slices.Contains(Fields, key[2]):
		return nil
	case isTable(3):
		end := len(key)
		if !isTable(end) {
			end--
		}
		return fmt.Errorf("unknown table %.80s: a name with a dot needs quotes, as in [admin.%.80q]", key, strings.Join(key[1:end], "."))
	}
	return fmt.Errorf("unknown key %.80q: a person has %s", key.String(), strings.Join(Fields, ", "))
}

// errorAt prefixes err with the file's path and with the line number and TOML key of the given
// position.
func (f *File) errorAt(at Place, err error) error {
	return fmt.Errorf("%s: %s: %w", f.nameLine(f.findLine(at)), safetext.Line(safetext.CutText(at.String(), maxPlace, "…")), err)
}

// Locate returns the position in the file, as "path:line", to which an error message from the master
// refers. Such a message begins with a Place, for example "admin.alice.on: ". If no Place matches,
// Locate returns only the path.
func (f *File) Locate(message string) string {
	for _, p := range f.People {
		if !strings.HasPrefix(message, Place{Name: p.Name}.String()) {
			continue
		}
		for _, at := range listPlaces(p.Name, message) {
			if strings.HasPrefix(message, at.String()+": ") {
				return f.nameLine(f.findLine(at))
			}
		}
	}
	return f.path
}

// AddLine prefixes a warning from the master with the file position that Locate finds for it. A warning
// that begins with no Place is returned unchanged.
func (f *File) AddLine(warning string) string {
	if at := f.Locate(warning); at != f.path {
		return at + ": " + warning
	}
	return warning
}

// AddLines prefixes each line of an error message from the master with the file position that Locate
// finds for it.
func (f *File) AddLines(message string) string {
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		lines[i] = f.Locate(line) + ": " + line
	}
	return strings.Join(lines, "\n")
}

// listPlaces returns the places in the named person's table with which message might begin.
func listPlaces(name, message string) []Place {
	places := []Place{{Name: name}}
	for _, field := range Fields {
		at := Place{Name: name, Field: field}
		places = append(places, at)

		number, _, _ := strings.Cut(strings.TrimPrefix(message, at.String()+"["), "]")
		if item, err := strconv.Atoi(number); err == nil {
			places = append(places, Place{name, field, item})
		}
	}
	return places
}

func (f *File) nameLine(line int) string {
	if line == 0 {
		return f.path
	}
	return fmt.Sprintf("%s:%d", f.path, line)
}

// findLine returns the line number of the given position. If the position refers to a field that the
// person's table lacks, findLine returns the line number of the table.
func (f *File) findLine(at Place) int {
	if line := f.doc.FindItemLine(at.Item, at.listKey()...); line > 0 {
		return line
	}
	return f.doc.Line(table, at.Name)
}
