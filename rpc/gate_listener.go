package rpc

import (
	"crypto/tls"
	"net"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// gateListener registers each accepted connection, and passes it to http.Server after the TLS
// handshake. It runs the handshakes itself, because neither crypto/tls nor net/http has a hook for a
// completed handshake.
type gateListener struct {
	net.Listener
	srv  *Server
	next chan accepted
	done <-chan struct{} // closed when the server stops
}

// accepted is a result of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

// Accept returns the next connection whose TLS handshake has finished, successfully or not. After a
// failed handshake, http.Server gets the error from the connection, logs it and closes the connection.
func (l *gateListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.next:
		return a.conn, a.err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// deliverResult passes a to Accept. It returns false if the server is stopping. The caller need not
// close the connection in that case, because the server closes all connections.
func (l *gateListener) deliverResult(a accepted) bool {
	select {
	case l.next <- a:
		return true
	case <-l.done:
		return false
	}
}

// acceptAll accepts connections and starts their handshakes until the server stops. A connection that
// exceeds a limit is closed before any cryptography. Accept errors are passed to http.Server, which
// either backs off or stops serving.
func (l *gateListener) acceptAll() {
	var handshakes sync.WaitGroup
	defer handshakes.Wait()

	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			if !l.deliverResult(accepted{err: err}) {
				return
			}
			continue
		}

		c := newConn(l.srv, raw)
		c.favourCandidate(l.srv.cfg.View())
		if !l.srv.conns.admitConnection(c) {
			l.srv.auditor.add(cluster.CodeBusy)
			c.abort()
			continue
		}

		handshakes.Go(func() { l.startTLS(c) })
	}
}

func (l *gateListener) startTLS(c *conn) {
	tc := tls.Server(c, l.srv.tlsConfig(c))
	if err := task.ContainFunc(func() { c.shakeHands(tc) }); err != nil {
		l.srv.log.Error("rpc handshake panicked", zap.Error(err))
		c.abort()
		return
	}
	l.deliverResult(accepted{conn: tc})
}
