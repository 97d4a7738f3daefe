package rpc

import (
	"net/url"
	"reflect"
	"testing"
)

func TestQueryStrings(t *testing.T) {
	for text, q := range map[string]AccessQuery{
		"":             {},
		"search=again": {Again: true}, // all that releases up to 0.6.0 send and read
		"key=SHA256%3Aa%2Bb%2F&key=c&proof=true&search=again": {Again: true, Keys: []string{"SHA256:a+b/", "c"}, IsProof: true},
	} {
		if got := q.Encode(); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
		values, err := url.ParseQuery(text)
		if got := ParseAccessQuery(values); err != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("got %+v (%v), want %+v", got, err, q)
		}
	}
}
