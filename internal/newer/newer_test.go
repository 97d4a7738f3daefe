package newer

import (
	"strings"
	"testing"

	"rolekey/cluster"
)

func TestCheckFormat(t *testing.T) {
	for text, want := range map[string]bool{
		`{"format":2,"name":{"first":"a"}}`: true,
		`{"format":1,"colour":"red"}`:       false,
		`{"format":0}`:                      false,
		`{"format":2`:                       false,
		``:                                  false,
	} {
		err := CheckFormat([]byte(text), 1)
		if Is(err) != want || want && !strings.HasSuffix(err.Error(), Advice) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestCheckLevel(t *testing.T) {
	if known, next := CheckLevel(cluster.FeatureLevel), CheckLevel(cluster.FeatureLevel+1); known != nil || !Is(next) {
		t.Errorf("the newest level: %v; the one above: %v", known, next)
	}
}
