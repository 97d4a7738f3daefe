package usertext

import (
	"bytes"
	"encoding/binary"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

// inUTF16 encodes a text as Windows editors do, with a byte order mark.
func inUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, u := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, u)
	}
	return string(b)
}

func TestDecode(t *testing.T) {
	const want = "gr\u00fc\u00dfe \U0001f511\n\nnext\n"
	windows := strings.ReplaceAll(want, "\n", "\r\n")
	for name, text := range map[string]string{
		"plain":         want,
		"mark":          "\ufeff" + want,
		"Windows":       "\ufeff" + windows,
		"old Mac":       strings.ReplaceAll(want, "\n", "\r"),
		"little endian": inUTF16(windows, binary.LittleEndian),
		"big endian":    inUTF16(windows, binary.BigEndian),
	} {
		if got, err := Decode([]byte(text)); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for name, text := range map[string]string{
		"UTF-16 without a mark": inUTF16("secret", binary.LittleEndian)[2:],
		"UTF-32":                "\xff\xfe\x00\x00s\x00\x00\x00",
	} {
		if got, err := Decode([]byte(text)); err == nil || !strings.Contains(err.Error(), "if it is the right file, save it as UTF-8") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestDecodeRefusesDamagedUTF16(t *testing.T) {
	for name, text := range map[string]string{
		"odd length":               "\xff\xfea\x00b",
		"one byte":                 "\xfe\xffa",
		"cut surrogate pair":       "\xff\xfea\x00\x3d\xd8",
		"lone high surrogate":      "\xfe\xff\xd8\x3d\x00a",
		"lone low surrogate":       "\xff\xfe\x11\xdda\x00",
		"beside a genuine U+FFFD":  "\xff\xfe\xfd\xff\x11\xdd",
		"two low surrogates":       "\xff\xfe\x11\xdd\x11\xdd",
		"a line appended in UTF-8": inUTF16("one\n", binary.LittleEndian) + "more\n",
	} {
		if got, err := Decode([]byte(text)); err == nil || !strings.Contains(err.Error(), "incomplete or damaged") {
			t.Errorf("%s: got %q, %v, want a refusal as damaged", name, got, err)
		}
	}
}

func TestDecodeKeepsOtherBytes(t *testing.T) {
	for text, want := range map[string]string{
		"":                 "",
		"\xff\xfe":         "",
		"\xff":             "\xff",
		"gr\xfc\xdfe":      "gr\xfc\xdfe",
		"\ufeffa\xfc":      "a\xfc",
		"a\ufffd\r\r\n\nb": "a\ufffd\n\n\nb",
		"\ufeffa\ufffd":    "a\ufffd",

		inUTF16("a\ufffd", binary.LittleEndian): "a\ufffd",
		inUTF16("a\ufffd", binary.BigEndian):    "a\ufffd",
	} {
		in := []byte(text)
		got, err := Decode(in)
		if err != nil || string(got) != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
		if clear(got); string(in) != text {
			t.Errorf("%q: the input has changed to %q", text, in)
		}
	}
}

func TestHasByteOrderMark(t *testing.T) {
	for text, want := range map[string]bool{
		"\ufeff": true, "\ufeffab": true, "\xff\xfe": true, "\xfe\xff\x00a": true, "": false, "\xff": false, "\xef\xbbx": false, "a\ufeff": false,
	} {
		if got := HasByteOrderMark([]byte(text)); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

func TestLines(t *testing.T) {
	got := maps.Collect(Lines([]byte("# who\n\n  one \n\t# two\nthree # four")))
	if want := map[int]string{3: "one", 5: "three # four"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTrim(t *testing.T) {
	if got, want := string(Trim([]byte("  -----BEGIN X-----\n\n\tAAAA  \n  -----END X-----"))), "-----BEGIN X-----\n\nAAAA\n-----END X-----\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWord(t *testing.T) {
	for _, text := range []string{
		"rk1.ab-c_d", " rk1.ab-c_d\n", "rk1.ab\n-c_d\n", "> rk1.ab \n> -c_d\n", "rk1.ab=\n-c_d",
		`"rk1.ab-c_d"`, "\u201crk1.ab-c_d\u201d", "`rk1.ab-c_d`", "<rk1.ab-c_d>", "# node4\n\nrk1.ab\u200b-c\u00a0_d",
	} {
		if got := Word([]byte(text)); got != "rk1.ab-c_d" {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

func TestRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(path, []byte("\ufeffabc\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, from := range []string{path, "-"} {
		got, err := Read(from, bytes.NewReader([]byte("abc\n")), 8)
		if err != nil || !slices.Equal(got, []byte("abc\n")) {
			t.Errorf("%s: got %q, %v", from, got, err)
		}
	}
	if _, err := Read(path, nil, 7); err == nil {
		t.Error("took more than the limit")
	}
}
