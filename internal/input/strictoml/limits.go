package strictoml

import "fmt"

// MaxFile is the maximum size in bytes of a file that DecodeFile reads.
const MaxFile = 256 << 10

// Limits on the structure of a file. They are checked before parsing, because the parser needs up to a
// hundred times as much memory as the text that it reads. They leave room for the largest team and the
// most grants that a cluster can have.
const (
	// maxDepth limits the nesting depth of tables and lists, and the number of parts in a dotted key.
	// The parser's time and memory use grow quadratically with both.
	maxDepth = 16

	// maxEntries limits the total number of keys, tables, lists and list items other than strings. The
	// caller of ParseDecoded chooses its own limit.
	maxEntries = 65536

	// maxStrings limits the number of strings. They cost the parser less than other entries, and a team
	// file may list every node for every person: 4096 nodes for 256 people.
	maxStrings = 1100000

	// maxItems limits the number of items in one list.
	maxItems = 65536

	// maxValue limits the length in bytes of one string or unquoted word.
	maxValue = 2 << 20

	// maxLines limits the number of lines that are neither empty nor comments. Each string may have a line
	// of its own.
	maxLines = 1100000

	// maxKeyBytes limits the total length of all keys, each including the names of the tables that it is
	// in. The parser stores keys in that form.
	maxKeyBytes = 2 << 20
)

// checkStructure returns an error if s.text exceeds a limit on its structure. The parameter entries
// takes the place of maxEntries. checkStructure also fills s.keys.
func (s *source) checkStructure(entries int) error {
	c := counter{maxEntries: entries}
	for at, token := range scanTokens(s.text) {
		if token == "=" || c.beginsHeader(token) {
			s.keys = append(s.keys, at)
		}

		c.add(token)
		if err := c.checkLimits(token); err != nil {
			return s.errorAt(findLine(s.text, at), err)
		}
	}
	return nil
}

// counter measures the structure of a TOML text, token by token. Its counts are meaningful only up to
// the first syntax error, which is also where the parser stops.
type counter struct {
	entries, strings, keyBytes int

	maxEntries int // the limit on entries

	previous string // the last token, except for line breaks within brackets
	depth    int    // number of open brackets and braces
	isHeader bool   // whether the current statement is a table header

	items        int // strings in the current list; other items count as entries
	length, dots int // bytes and dots of the key or value that is being read

	// paths[n] is the length of the full name of the table or list that is open at depth n. The element
	// after the current depth holds the length of the full name of the last key.
	paths [maxDepth + 3]int
}

// beginsHeader reports whether token, which has not been added yet, begins a table header.
func (c *counter) beginsHeader(token string) bool {
	return token == "[" && c.depth == 0 && c.previous != "="
}

func (c *counter) add(token string) {
	switch token[0] {
	case '[', '{':
		c.isHeader = c.isHeader || c.beginsHeader(token)
		c.entries++
		c.items = 0
		c.depth++
		c.paths[c.depth+1] = c.paths[c.depth]
		if !c.isHeader {
			c.keyBytes += c.paths[c.depth]
		}
	case ']', '}':
		if c.isHeader {
			c.paths[0] = c.endKey(0)
			c.isHeader = false
		}
		c.depth = max(0, c.depth-1)
	case '=':
		c.entries++
		c.items = 0
		c.paths[c.depth+1] = c.endKey(c.paths[c.depth])
	case '.':
		c.entries++
		c.dots++
	case '\n', ',':
		c.length = 0
		c.dots = 0
	case '"', '\'':
		c.strings++
		c.items++
		c.length += len(token)
	default:
		c.length += len(token)
		if c.previous == "," { // the first item of a list is counted with its bracket
			c.entries++
		}
	}

	if token != "\n" || c.depth == 0 {
		c.previous = token
	}
}

// endKey counts the key that was just read, and returns the length of its full name. The parameter table
// is the length of the full name of the table that the key is in.
func (c *counter) endKey(table int) int {
	full := table + c.length + c.dots + 1
	c.keyBytes += full * (c.dots + 1) // each part of a dotted key is a key of its own
	c.length = 0
	return full
}

// checkLimits returns an error if a count exceeds its limit. The parameter token is the last one added.
func (c *counter) checkLimits(token string) error {
	switch {
	case c.depth > maxDepth || c.dots > maxDepth:
		return fmt.Errorf("more than %d nested tables, lists or parts of a key", maxDepth)
	case c.entries > c.maxEntries:
		return fmt.Errorf("more than %d keys, tables, lists and unquoted list items", c.maxEntries)
	case c.items > maxItems:
		return fmt.Errorf("a list of more than %d items", maxItems)
	case c.strings > maxStrings:
		return fmt.Errorf("more than %d texts in quotes", maxStrings)
	case c.keyBytes > maxKeyBytes:
		return fmt.Errorf("the keys, with the names of their tables, have more than %d bytes", maxKeyBytes)
	case len(token) > maxValue:
		return fmt.Errorf("a key or value of more than %d bytes", maxValue)
	}
	return nil
}
