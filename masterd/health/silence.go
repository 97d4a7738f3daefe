package health

import (
	"context"
	"io"
	"strings"
)

// networkErrors pairs the texts of Go's and the kernel's errors with what they mean to a user.
var networkErrors = [][2]string{
	{"connection refused", "connection refused"},
	{"no route to host", "no route to host"},
	{"network is unreachable", "network is unreachable"},
	{"i/o timeout", "no answer in time"},
	{context.DeadlineExceeded.Error(), "no answer in time"},
	{"connection reset", "the connection was lost"},
	{"broken pipe", "the connection was lost"},
	{io.EOF.Error(), "the connection was lost"},
}

// ExplainSilence replaces the error message of a failed call with a short cause, such as "connection
// refused". It returns text unchanged if it contains no known network error.
func ExplainSilence(text string) string {
	for _, e := range networkErrors {
		if strings.Contains(text, e[0]) {
			return e[1]
		}
	}
	return text
}
