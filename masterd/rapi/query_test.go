package rapi_test

import (
	"encoding/json"
	"testing"
)

// TestQueryFieldsInURL has the forms that Ganeti's QA suite sends.
func TestQueryFieldsInURL(t *testing.T) {
	b := newBench(t, 2)
	for path, field := range map[string]string{"/2/query/node": "name", "/2/query/job": "id"} {
		var want json.RawMessage
		b.want("GET", path+"?fields="+field+","+field, "", &want)

		for _, r := range []struct{ verb, fields, body string }{
			{"GET", field + ",%20" + field, ""},
			{"PUT", field + "," + field, "{}"},
			{"PUT", "ignored", `{"fields":["` + field + `","` + field + `"]}`},
		} {
			var got json.RawMessage
			b.want(r.verb, path+"?fields="+r.fields, r.body, &got)
			if string(got) != string(want) {
				t.Errorf("%s %+v: got %s, want %s", path, r, got, want)
			}
		}
	}
}
