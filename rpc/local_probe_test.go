package rpc

import (
	"errors"
	"strings"
	"testing"

	"rolekey/cluster"
)

func TestOwnErrorsAreNoRefusals(t *testing.T) {
	for _, err := range []error{errors.New("closed"), cluster.Errorf(cluster.CodeIdentityMismatch, "the server is another node")} {
		if got := DescribeProbeCall(ProbeTarget{}, ProbeAsNode, nil, err); got.Outcome != ProbeNoAnswer || got.Code != "" || got.Reason != err.Error() {
			t.Errorf("got %+v, want no answer because of %q", got, err)
		}
	}
}

func TestRefusalIsBoundedText(t *testing.T) {
	text := strings.Repeat("a\n\x1b", 1000)
	got := DescribeProbeCall(ProbeTarget{}, ProbeAsNode, nil, &cluster.Error{Code: cluster.Code(text), Message: text, RequestID: "1"})

	said := string(got.Code) + got.Reason
	if got.Outcome != ProbeRefused || len(said) > 1000 || strings.ContainsAny(said, "\n\x1b") {
		t.Errorf("got %s with %q, want a refusal with one short line", got.Outcome, said)
	}
}
