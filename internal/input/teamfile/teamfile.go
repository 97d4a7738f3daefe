// Package teamfile reads and writes the team file, a TOML file that lists all administrators of a
// cluster. The package checks that the file is well-formed, and leaves it to the master to validate the
// content. It uses neither the clock nor the local time zone, so a file means the same on every
// machine.
package teamfile

import (
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"rolekey/cluster"
)

// MaxFile is the maximum size of a team file in bytes.
const MaxFile = 16 << 20

// maxEntries limits the TOML keys, tables and lists in a team file. A person's table has at most ten.
const maxEntries = 16384

// Limits on the people and SSH keys in a team file, which are checked before any key is parsed. A
// cluster's own limits are lower.
const (
	maxPeople = 2048
	maxKeys   = 4096
)

// table is the name of the top-level TOML table, which contains a subtable [admin.NAME] for each
// person.
const table = "admin"

// Names of the TOML keys in a person's [admin.NAME] table.
const (
	FieldKeys      = "ssh_keys"
	FieldRecipient = "recipient"
	FieldOn        = "on"
	FieldFrom      = "from"
	FieldUntil     = "until"
)

// Fields lists the TOML keys that a person's [admin.NAME] table may contain.
var Fields = []string{FieldKeys, FieldRecipient, FieldOn, FieldFrom, FieldUntil}

// Person is one administrator's entry in a team file, the table [admin.NAME].
type Person struct {
	Name      string    `json:"name"`
	Keys      []Key     `json:"ssh_keys,omitempty"`
	Recipient string    `json:"recipient,omitempty"`
	On        []string  `json:"on,omitempty"`   // nodes that the person may log in to; empty means all
	From      []string  `json:"from,omitempty"` // allowed sources of logins; empty means anywhere
	Until     time.Time `json:"until,omitzero"`
}

// Key is a public SSH key of a person.
type Key struct {
	cluster.SSHKey
	cluster.KeyOptions
	Comment string `json:"comment,omitempty"`
}

// String returns the key as a line of authorized_keys.
func (k Key) String() string {
	return strings.TrimSpace(strings.Join([]string{k.KeyOptions.String(), k.Type, base64.StdEncoding.EncodeToString(k.Blob), k.Comment}, " "))
}

// Place identifies a position in a team file: a person's table, one of its fields, or an item of a
// list. The master begins its error messages about the file with a Place.
type Place struct {
	Name  string
	Field string // TOML key in the person's table; "" means the whole table
	Item  int    // position in a list, counting from 1; 0 means the whole value
}

// String formats p as a dotted TOML key, for example admin.alice.ssh_keys[2].
func (p Place) String() string {
	text := toml.Key(p.listKey()).String()
	if p.Item > 0 {
		text += fmt.Sprintf("[%d]", p.Item)
	}
	return text
}

func (p Place) listKey() []string {
	if p.Field == "" {
		return []string{table, p.Name}
	}
	return []string{table, p.Name, p.Field}
}
