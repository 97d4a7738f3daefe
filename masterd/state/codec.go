package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

var errNotCanonical = errors.New("not the canonical encoding")

// marshal returns the canonical encoding of v. That is the output of encoding/json, which depends only
// on the value: struct fields appear in their declared order, and maps are sorted by key.
func marshal(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return b, nil
}

// unmarshal decodes b into v, and accepts only the canonical JSON that marshal produces. To check this,
// it encodes v again and compares the result with b. On its own, encoding/json would accept duplicate
// members, other spellings of names, white space, trailing bytes and unnecessary escapes.
func unmarshal(b []byte, v any) error {
	if err := checkDepth(b); err != nil {
		return err
	}

	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("decode %T: %w", v, scrub(err))
	}

	again, err := marshal(v)
	if err != nil {
		return err
	}
	if !bytes.Equal(again, b) {
		return fmt.Errorf("decode %T: %w", v, errNotCanonical)
	}
	return nil
}

// scrub replaces a JSON type error with one that gives only the field's name. The original error quotes
// the value, which may be a misplaced secret.
func scrub(err error) error {
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("member %q has the wrong type", t.Field)
	}
	return err
}

// checkDepth refuses JSON that is nested deeper than maxDepth, before the recursive decoder sees it.
func checkDepth(b []byte) error {
	depth := 0
	quoted := false
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
			if depth > maxDepth {
				return fmt.Errorf("nested deeper than %d", maxDepth)
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return nil
}
