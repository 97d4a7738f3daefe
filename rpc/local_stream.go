package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// aboutHeader is the HTTP response header that carries JSON metadata about a streamed reply.
const aboutHeader = "Rolekey-About"

// HandleLocalStream is like HandleLocal, for a call whose reply is a byte stream. h returns metadata,
// which is sent as JSON in a header, and a function that writes the stream. If that function fails, the
// response is aborted.
func HandleLocalStream[T any](m *http.ServeMux, verb, path string, h func(ctx context.Context, req *T) (about any, write func(io.Writer) error, err error)) {
	m.HandleFunc(verb+" "+path, func(w http.ResponseWriter, r *http.Request) {
		ctx := beginLocalCall(w, r)

		var req T
		if err := decodeBody(r, &req); err != nil {
			refuseLocal(w, r, err)
			return
		}

		about, write, err := h(ctx, &req)
		if err != nil {
			refuseLocal(w, r, err)
			return
		}

		text, err := json.Marshal(about)
		if err != nil {
			refuseLocal(w, r, fmt.Errorf("encode answer: %w", err))
			return
		}

		w.Header().Set(aboutHeader, string(text))
		w.Header().Set("Content-Type", "application/octet-stream")
		if err := write(w); err != nil {
			panic(http.ErrAbortHandler) // abort, so that the client notices that the stream is incomplete
		}
	})
}

// Stream makes a call that HandleLocalStream serves. It decodes the reply's metadata into about, and
// copies the reply's body to the writer to.
func (c *LocalClient) Stream(ctx context.Context, verb, path string, req, about any, to io.Writer) error {
	text, err := json.Marshal(req)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	return c.exchange(ctx, verb, path, bytes.NewReader(text), func(answer *http.Response) error {
		if err := json.Unmarshal([]byte(answer.Header.Get(aboutHeader)), about); err != nil {
			return fmt.Errorf("read local answer: %w", err)
		}
		if _, err := io.Copy(to, answer.Body); err != nil {
			return fmt.Errorf("read local answer: %w", err)
		}
		return nil
	})
}
