package cluster

import (
	"strings"
	"testing"
)

func TestCheckFormat(t *testing.T) {
	for text, want := range map[string]bool{
		`{"format":2,"name":{"first":"a"}}`: true,
		`{"format":1,"colour":"red"}`:       false,
		`{"format":0}`:                      false,
		`{"format":2`:                       false,
		``:                                  false,
	} {
		err := CheckStoredFormat([]byte(text), 1)
		if IsNewerData(err) != want || want && !strings.HasSuffix(err.Error(), NewerDataAdvice) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestCheckLevel(t *testing.T) {
	if known, next := CheckStoredLevel(FeatureLevel), CheckStoredLevel(FeatureLevel+1); known != nil || !IsNewerData(next) {
		t.Errorf("the newest level: %v; the one above: %v", known, next)
	}
}
