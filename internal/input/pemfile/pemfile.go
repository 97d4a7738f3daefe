// Package pemfile reads the PEM files that people supply: certificates, chains, private keys and
// certificate requests.
//
// Package encoding/pem skips a block that it cannot parse, so a file that was assembled by hand can lose
// a certificate without notice. This package returns every block of a file, or an error with a line
// number. It allows text between the blocks, and blocks of any type. Its errors never contain parts of
// a key.
package pemfile

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"rolekey/internal/input/usertext"
)

// Block is a PEM block and its place in the input.
type Block struct {
	pem.Block
	File string // the name of the file in messages; may be empty
	Line int    // the number of the block's BEGIN line
}

// Locate returns the block's place for a message, such as "rapi.pem, line 7".
func (b Block) Locate() string {
	if b.File == "" {
		return fmt.Sprintf("line %d", b.Line)
	}
	return fmt.Sprintf("%s, line %d", b.File, b.Line)
}

// Blocks holds the blocks of one or more files, in the order of the input.
type Blocks []Block

// Clear overwrites the content of the blocks, which may include private keys.
func (blocks Blocks) Clear() {
	for _, b := range blocks {
		clear(b.Bytes)
	}
}

// Read returns all blocks of the file at path. It refuses a file that is larger than limit bytes.
func Read(path string, limit int64) (Blocks, error) {
	data, err := usertext.ReadBytes(path, nil, limit)
	if err != nil {
		return nil, err
	}
	defer clear(data)
	return Parse(path, data)
}

// Parse returns all blocks in data, the content of a file. Errors begin with name, unless it is empty.
// A text without any block is no error.
func Parse(name string, data []byte) (Blocks, error) {
	blocks, line, err := parseBlocks(name, data)
	switch {
	case err == nil:
		return blocks, nil
	case line > 0:
		return nil, fmt.Errorf("%s: %w", Block{File: name, Line: line}.Locate(), err)
	case name != "":
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return nil, err
}

var (
	errDER      = errors.New("it is a certificate in DER, not PEM; openssl x509 -inform DER -in FILE converts it")
	errBinary   = errors.New("it contains binary data, not PEM text")
	errGlued    = errors.New("two blocks are joined on one line: add a line break before -----BEGIN")
	errBoundary = errors.New("damaged boundary: want only -----BEGIN TYPE----- or -----END TYPE----- on the line, " +
		"with five plain hyphens on each side and no invisible characters")
	errNoBegin = errors.New("this line is part of a block whose BEGIN line is missing or damaged")
	errNoEnd   = errors.New("the block that begins here is cut off: its END line is missing")
	errEndType = errors.New("the END line names another type than the block's BEGIN line")
	errBase64  = errors.New("the line is inside a block, but is not base64")
	errContent = errors.New("the block that begins here is damaged: characters are missing or were added")
)

func compileOnce(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}

var (
	// boundary matches a well-formed BEGIN or END line (RFC 7468, section 3).
	boundary = compileOnce(`^-----(BEGIN|END) ([!-,.-~]+(?:[- ][!-,.-~]+)*)-----$`)

	// boundaryTrace matches what remains of a boundary that an editor or a mail program has changed.
	boundaryTrace = compileOnce(`\p{Pd}(BEGIN|END)\b|\b(BEGIN|END)[\p{Zs}A-Z0-9]*(CERTIFICATE|PRIVATE KEY)[ A-Z]*(\p{Pd}|$)`)

	// contentStart matches the first base64 line of a certificate or a key, which is a DER sequence.
	contentStart = compileOnce(`^M[C-I][A-Za-z0-9+/]{58,}={0,2}$`)

	contentLine = compileOnce(`^[A-Za-z0-9+/= \t]*$|^[A-Za-z-]+: `) // base64, or a header such as Proc-Type
)

// parseBlocks does the work of Parse. With an error, it returns the number of the line at fault, or 0 if
// the error is about the whole file.
func parseBlocks(name string, data []byte) (blocks Blocks, line int, err error) {
	decoded, err := usertext.Decode(data)
	if err != nil {
		line, err = explainBinary(data, err)
		return nil, line, err
	}
	text := usertext.Trim(decoded)
	defer clear(text)

	lines := slices.Collect(bytes.Lines(text))
	begin := -1 // the index of the open block's BEGIN line; -1 between blocks
	openType := ""
	for i := range lines {
		word, blockType, err := classifyLine(bytes.TrimSpace(lines[i]), begin >= 0)
		switch {
		case err != nil:
			return nil, i + 1, err
		case word == "":
		case word == "BEGIN" && begin >= 0:
			return nil, begin + 1, errNoEnd
		case word == "BEGIN":
			begin, openType = i, blockType
		case begin < 0:
			return nil, i + 1, errNoBegin
		case blockType != openType:
			return nil, i + 1, errEndType
		default:
			block := decodeBlock(lines[begin : i+1])
			if block == nil {
				return nil, begin + 1, errContent
			}
			blocks = append(blocks, Block{*block, name, begin + 1})
			begin = -1
		}
	}

	if begin >= 0 {
		return nil, begin + 1, errNoEnd
	}
	return blocks, 0, nil
}

// classifyLine returns "BEGIN" or "END" and the block's type for a boundary, and empty strings for
// any other line that is allowed at its place.
func classifyLine(line []byte, isInBlock bool) (word, blockType string, err error) {
	if match := boundary().FindSubmatch(line); match != nil {
		return string(match[1]), string(match[2]), nil
	}

	switch {
	case !isInBlock && bytes.HasPrefix(line, []byte("#")):
		// A block may be commented out. If only its BEGIN line is, its other lines are refused.
	case bytes.HasPrefix(line, []byte("-----END ")) && bytes.Contains(line, []byte("-----BEGIN ")):
		err = errGlued
	case boundaryTrace().Match(line):
		err = errBoundary
	case isInBlock && !contentLine().Match(line):
		err = errBase64
	case !isInBlock && contentStart().Match(line):
		err = errNoBegin
	}
	return "", "", err
}

// decodeBlock decodes the lines from a BEGIN line to its END line. It returns nil if they are damaged.
func decodeBlock(lines [][]byte) *pem.Block {
	text := bytes.Join(lines, nil)
	defer clear(text)
	block, _ := pem.Decode(text)
	return block
}

// explainBinary returns the line number and the error for data that usertext.Decode has refused with
// the error cause.
func explainBinary(data []byte, cause error) (line int, err error) {
	if _, err := x509.ParseCertificate(data); err == nil {
		return 0, errDER
	}

	// If the zero bytes begin after the first line, the file's encoding is not the cause.
	before, _, hasZero := bytes.Cut(data, []byte{0})
	if breaks := bytes.Count(before, []byte("\n")); hasZero && breaks > 0 {
		return breaks + 1, errBinary
	}
	return 0, cause
}
