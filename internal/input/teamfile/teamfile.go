// Package teamfile reads and writes the file that lists all administrators of a cluster. It
// checks the form of the file; the master judges its content. It reads no clock and no time
// zone, so a file means the same on every machine.
package teamfile

import (
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"rolekey/cluster"
)

// MaxFile is the size of the largest file, in bytes.
const MaxFile = 16 << 20

// table is the table that has one table for each person.
const table = "admin"

// The keys of a person's table.
const (
	FieldKeys      = "ssh_keys"
	FieldRecipient = "recipient"
	FieldOn        = "on"
	FieldFrom      = "from"
	FieldUntil     = "until"
)

// Fields lists the keys of a person's table.
var Fields = []string{FieldKeys, FieldRecipient, FieldOn, FieldFrom, FieldUntil}

// Person is the table of one person.
type Person struct {
	Name      string    `json:"name"`
	Keys      []Key     `json:"ssh_keys,omitempty"`
	Recipient string    `json:"recipient,omitempty"`
	On        []string  `json:"on,omitempty"`   // absent: all nodes
	From      []string  `json:"from,omitempty"` // absent: anywhere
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

// Place is a part of a file. An error of the master begins with it.
type Place struct {
	Name  string
	Field string // "": the person's table
	Item  int    // of a list, from 1; 0: the whole value
}

// String returns the place as in admin.alice.ssh_keys[2].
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
