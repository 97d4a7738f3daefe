// Package strictoml reads configuration files in TOML (toml.io, v1.0). It rejects unknown keys, does
// not guess what malformed input means, and reports errors with line numbers. Its functions may be used
// concurrently.
package strictoml

import (
	"fmt"
	"slices"

	"github.com/BurntSushi/toml"
)

// Decode decodes text, the content of the file at path, into a struct, and rejects unknown keys. The
// text may use any encoding that package usertext supports. Errors begin with the path and, if it is
// known, the line number.
func Decode(path, text string, into any) error {
	s, err := decodeSource(path, []byte(text))
	if err != nil {
		return err
	}
	return s.decodeStrictly(into)
}

// DecodeFile is like Decode, but reads the file at path.
func DecodeFile(path string, into any) error {
	s, err := readSource(path)
	if err != nil {
		return err
	}
	return s.decodeStrictly(into)
}

// DecodeKnownKeys is like DecodeFile, but ignores unknown keys. It is meant for the configuration file
// of another program, which validates those keys itself.
func DecodeKnownKeys(path string, into any) error {
	s, err := readSource(path)
	if err != nil {
		return err
	}
	_, err = s.decode(into)
	return err
}

// decode decodes s into a struct, and ignores unknown keys.
func (s *source) decode(into any) (toml.MetaData, error) {
	meta, err := toml.Decode(s.text, into)
	switch {
	case err == nil:
		return meta, nil
	case isValid(s.text):
		return meta, s.explainType(err)
	}
	return meta, s.explainSyntax(err)
}

func (s *source) decodeStrictly(into any) error {
	meta, err := s.decode(into)
	if err != nil {
		return err
	}

	unknown := meta.Undecoded()
	if len(unknown) == 0 {
		return nil
	}
	i := slices.IndexFunc(meta.Keys(), func(k toml.Key) bool { return slices.Equal(k, unknown[0]) })
	return s.errorAt(findLine(s.text, s.findKey(i)), fmt.Errorf("unknown key %.200q", unknown[0]))
}
