package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestCallerThatHasGoneIsNotRefused(t *testing.T) {
	for _, c := range []struct {
		name, body string
		refusals   int
	}{
		{"within the body", "{", 0},
		{"while the handler waits", "{}", 0},
		{"after a malformed body", "}{", 1},
	} {
		w := newWorld(t)
		srv := w.serve(4, map[string]Handler{MethodBeaconPut.Name: func(_ context.Context, q *Request) (any, error) {
			if err := q.Decode(new(struct{})); err != nil {
				return nil, err
			}
			<-q.HTTP.Context().Done()
			return nil, q.HTTP.Context().Err()
		}})
		conn, err := w.raw(srv, nil, "http/1.1")
		if err != nil {
			t.Fatal(err)
		}
		_, err = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n%s", MethodBeaconPut.Verb, MethodBeaconPut.Path, c.body)
		if err = errors.Join(err, conn.CloseWrite()); err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(conn) // the server counts before it answers
		if got := srv.Refusals(); len(got) != c.refusals || len(answer) == 0 {
			t.Errorf("%s: refusals %v, answer %q", c.name, got, answer)
		}
		conn.Close()
	}
}
