package teamfile

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/recipients"
	"rolekey/internal/input/strictoml"
	"rolekey/internal/input/usertext"
	"rolekey/internal/safetext"
)

// maxComment is the length in bytes to which the comment of an SSH key is truncated during parsing. The
// cluster stores even less of a comment.
const maxComment = 1024

// maxKeyText limits the length in bytes of one SSH key with its options and comment. Even a 16384-bit RSA
// key has fewer than 3000.
const maxKeyText = 64 << 10

// lastYear is the latest year that the cluster can store in an expiry time.
const lastYear = 2199

// earliestExpiry is the earliest expiry time that parsing returns. Earlier times are raised to it, because
// the cluster cannot store them.
var earliestExpiry = time.Date(2000, 1, 2, 0, 0, 0, 0, time.UTC)

var (
	errLineBreak = errors.New("the text has a line break, and must be one key; " + strictoml.AdviceOnBackslash)
	errControl   = errors.New("the comment has a control character, which is not kept; " + strictoml.AdviceOnBackslash)
	errSeveral   = errors.New("the text has several keys: put each in quotes of its own, with commas between them")
	errEmergency = errors.New(pubkeys.EmergencyWarning)
	errList      = errors.New(`want a list of quoted strings: ["…"]`)
	errTime      = errors.New("want a date such as 2027-03-01, or a time such as 2027-03-01T18:00:00+01:00")
)

func (f *File) readPerson(p *Person) (err error) {
	if p.Keys, err = f.readKeys(p.Name); err != nil {
		return err
	}

	if p.On, err = f.readLimit(Place{Name: p.Name, Field: FieldOn}, "all nodes"); err != nil {
		return err
	}
	if p.From, err = f.readLimit(Place{Name: p.Name, Field: FieldFrom}, "logins from anywhere"); err != nil {
		return err
	}

	if p.Recipient, err = readValue(f, Place{Name: p.Name, Field: FieldRecipient}, parseRecipient); err != nil {
		return err
	}
	p.Until, err = readValue(f, Place{Name: p.Name, Field: FieldUntil}, parseUntil)
	return err
}

// readValue calls parse to convert the TOML value at the given position. It returns the zero value if
// the file has no value there.
func readValue[T any](f *File, at Place, parse func(any) (T, error)) (v T, err error) {
	if raw := f.doc.Value(at.listKey()...); raw != nil {
		if v, err = parse(raw); err != nil {
			return v, f.errorAt(at, err)
		}
	}
	return v, nil
}

// readList returns the list of strings at the given position, or nil if the person's table does not
// contain that field.
func (f *File) readList(at Place) ([]string, error) {
	raw := f.doc.Value(at.listKey()...)
	if raw == nil {
		return nil, nil
	}

	items, ok := raw.([]any)
	list := make([]string, len(items))
	for i := 0; ok && i < len(items); i++ {
		list[i], ok = items[i].(string)
		if len(items) > 1 {
			at.Item = i + 1
		}
	}
	if !ok {
		return nil, f.errorAt(at, errList)
	}
	return list, nil
}

// readLimit reads a person's "on" or "from" list. It rejects an empty list, which could mean either no
// restriction or no access. The argument unlimited is a phrase for that error message, and describes
// the access that results from omitting the field.
func (f *File) readLimit(at Place, unlimited string) ([]string, error) {
	list, err := f.readList(at)
	if list != nil && len(list) == 0 {
		return nil, f.errorAt(at, fmt.Errorf("the list is empty: name at least one entry, or leave %s out for %s", at.Field, unlimited))
	}
	for i, text := range list {
		list[i] = strings.TrimSpace(text)
	}
	return list, err
}

func (f *File) readKeys(name string) (keys []Key, err error) {
	lines, err := f.readList(Place{Name: name, Field: FieldKeys})
	for i, line := range lines {
		at := Place{name, FieldKeys, i + 1}
		if len(line) > maxKeyText {
			return nil, f.errorAt(at, fmt.Errorf("the text has more than %d bytes, and must be one key", maxKeyText))
		}

		key, err := parseKey(line)
		switch {
		case errors.Is(err, pubkeys.ErrSeveral):
			return nil, f.errorAt(at, errSeveral)
		case err != nil && strings.ContainsAny(strings.TrimSpace(line), "\n\r"):
			return nil, f.errorAt(at, errLineBreak)
		case err != nil:
			return nil, f.errorAt(at, err)
		case strings.ContainsFunc(key.Comment, unicode.IsControl) && len(f.Warnings) < maxUnread:
			f.Warnings = append(f.Warnings, f.errorAt(at, errControl).Error())
		case pubkeys.IsEmergencyComment(key.Comment) && len(f.Warnings) < maxUnread:
			f.Warnings = append(f.Warnings, f.errorAt(at, errEmergency).Error())
		}
		keys = append(keys, key)
	}
	return keys, err
}

func parseKey(text string) (Key, error) {
	k, err := pubkeys.ParseOne([]byte(text))
	if inner, ok := errors.AsType[*pubkeys.LineError](err); ok {
		err = inner.Err // drop the line number, which counts lines within the key, not within the file
	}
	if err != nil {
		return Key{}, err
	}
	options, err := k.ParseOptionsWith("the person's key ")
	return Key{cluster.SSHKey{Type: k.Public.Type(), Blob: k.Public.Marshal()}, options, safetext.CutToValidUTF8(k.Comment, maxComment)}, err
}

func parseRecipient(raw any) (string, error) {
	text, ok := raw.(string)
	if !ok {
		return "", errors.New("want one public key in quotes")
	}
	key, err := recipients.Parse(text)
	return key.Text, err
}

// parseUntil parses the value of "until", the time at which a person's access expires. A time without
// an offset is taken as UTC, and "never" yields the zero time.
func parseUntil(raw any) (t time.Time, err error) {
	switch v := raw.(type) {
	case time.Time:
		t, err = convertTime(v)
	case string:
		if v == "never" {
			return time.Time{}, nil
		}
		t, err = parseTimeText(v)
	default:
		err = errTime
	}

	switch {
	case err != nil:
		return time.Time{}, err
	case t.UTC().Year() > lastYear:
		return time.Time{}, fmt.Errorf("want a time before the year %d, or leave %s out", lastYear+1, FieldUntil)
	case t.Before(earliestExpiry):
		return earliestExpiry, nil
	}
	return t.UTC().Truncate(time.Millisecond), nil
}

// convertTime reinterprets a TOML date or date-time without an offset as UTC, because the parser puts
// such values into this machine's time zone. It rejects a time of day without a date. The parser
// indicates the kind of value in the name of t's Location.
func convertTime(t time.Time) (time.Time, error) {
	switch t.Location().String() {
	case "time-local":
		return t, errTime
	case "date-local", "datetime-local":
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC), nil
	}
	return t, nil
}

func parseTimeText(text string) (time.Time, error) {
	t, err := usertext.ParseTime(text, time.UTC)
	if err == nil {
		return t, nil
	}
	if _, err := usertext.ParseDuration(text); err == nil {
		return t, fmt.Errorf("a duration would mean a later time with every run: %w", errTime)
	}
	return t, errTime
}
