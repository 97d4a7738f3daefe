package strictoml

import "testing"

func TestDecode(t *testing.T) {
	type config struct {
		Level string   `toml:"level"`
		Names []string `toml:"names"`
		Ports struct {
			Noded int `toml:"noded"`
		} `toml:"ports"`
	}
	for name, c := range map[string]struct{ text, want string }{
		"good":           {"level = \"info\"\n[ports]\nnoded = 1\n", ""},
		"empty":          {"", ""},
		"Windows":        {"\ufefflevel = \"info\"\r\n[ports]\r\nnoded = 1\r\n", ""},
		"unknown key":    {"# a comment\nlevel = \"x\"\nlevl = \"info\"\n", `f.toml:3: unknown key "levl"`},
		"in a table":     {"[ports]\nnoded = 1\nmasterd = 2\n", `f.toml:3: unknown key "ports.masterd"`},
		"unknown table":  {"level = \"x\"\n[port]\n", `f.toml:2: unknown key "port"`},
		"same elsewhere": {"noded = 1\n[ports]\nnoded = 2\n", `f.toml:1: unknown key "noded"`},
		"text for list":  {"names = \"a\"\n", `f.toml: line 1 (last key "names"): a text in quotes; want a list: ["…"]`},
		"dotted":         {"ports.x = 1\n", `f.toml:1: unknown key "ports.x"`},
	} {
		t.Run(name, func(t *testing.T) {
			var into config
			got := ""
			if err := Decode("f.toml", c.text, &into); err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// TestUnknownKeyInArrayOfTables: the error has the line of the item with the key, although earlier items,
// values and comments contain the same name.
func TestUnknownKeyInArrayOfTables(t *testing.T) {
	type config struct {
		Peers []struct {
			Name string `toml:"name"`
		} `toml:"peers"`
	}
	for name, c := range map[string]struct{ text, want string }{
		"first item":   {"[[peers]]\nport = 1\n[[peers]]\nport = 2\n", `f.toml:2: unknown key "peers.port"`},
		"later item":   {"[[peers]]\nname = 'a'\n\n# port = 1\n[[peers]]\nname = 'b'\nport = 2\n", `f.toml:7: unknown key "peers.port"`},
		"after a text": {"[[peers]]\nname = '''\nport = 1\n'''\n[[peers]]\nport = 2\n", `f.toml:6: unknown key "peers.port"`},
		"inline items": {"peers = [\n  {name = 'a'},\n  {name = 'b', port = 2},\n]\n", `f.toml:3: unknown key "peers.port"`},
		"nested table": {"[[peers]]\nname = 'a'\n[[peers]]\n[peers.more]\n", `f.toml:4: unknown key "peers.more"`},
		"other array":  {"[[peers]]\nname = 'a'\n[[peer]]\nname = 'b'\n", `f.toml:3: unknown key "peer"`},
	} {
		if err := Decode("f.toml", c.text, new(config)); err == nil || err.Error() != c.want {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestDecodeSyntax(t *testing.T) {
	var into struct{}
	err := Decode("f.toml", "a = 1\nb = = 2\n", &into)
	if err == nil || err.Error()[:9] != "f.toml:2:" {
		t.Errorf("got %v, want an error at line 2", err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("a = 1\n[b]\nc = 2\n")
	f.Add("[[x]]\n\"q\" = 1")
	f.Fuzz(func(_ *testing.T, text string) {
		var into struct {
			A int `toml:"a"`
		}
		_ = Decode("f", text, &into) // must not panic
	})
}
