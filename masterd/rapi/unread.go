package rapi

import (
	"io"
	"net/http"
	"time"
)

const (
	// maxAnonymousDiscard limits how much discardBody reads from a client that has not logged in. Other
	// clients are limited by the server's timeout for a request.
	maxAnonymousDiscard = 1 << 20

	// streamDiscardTime limits how long discardBody waits for an HTTP/2 client to end its upload. Go's
	// client stops sending when it is refused, but waits for the server to end the stream.
	streamDiscardTime = 3 * time.Second
)

// discardBody sends the refusal that has been written to w, and then reads and drops the rest of r's
// body. If the handler returned during the upload, the server would reset the HTTP/2 stream or the TCP
// connection, and many clients would report that instead of the refusal.
func discardBody(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	if r.ContentLength == 0 || control.Flush() != nil {
		return
	}
	if r.ProtoMajor == 2 && control.SetReadDeadline(time.Now().Add(streamDiscardTime)) != nil {
		return
	}

	var rest io.Reader = r.Body
	if getCaller(r).Actor == "" {
		rest = io.LimitReader(rest, maxAnonymousDiscard)
	}
	_, _ = io.Copy(io.Discard, rest) // an error means that the client has stopped sending
}
