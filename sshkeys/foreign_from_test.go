package sshkeys

import (
	"encoding/base64"
	"fmt"
	"testing"
)

func TestFromHasOnlyListsOfAddresses(t *testing.T) {
	k := newKey(t)
	for options, want := range map[string]string{
		`no-pty`:                              "[]",
		`no-pty,FROM="192.0.2.1,2001:db8::1"`: "[192.0.2.1 2001:db8::1]",
		`from="192.0.2.1,192.0.2.0/24"`:       "[]",
		`from="192.0.2.1,*.example"`:          "[]",
		`from="!192.0.2.1,*"`:                 "[]",
	} {
		found := Owner{}.ListForeignKeys([]byte(options+" "+k.Type+" "+base64.StdEncoding.EncodeToString(k.Blob)), nil)
		if len(found) != 1 || fmt.Sprint(found[0].From) != want {
			t.Errorf("%s: %+v", options, found)
		}
	}
}
