package rpc

import (
	"crypto/tls"
	"net"
	"sync"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// gateListener registers connections, and gives them to http after their TLS handshake.
// It runs the handshakes itself, because neither TLS nor http reports when one is complete.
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

// Accept returns the next connection whose handshake has ended. If that failed, http
// gets its error, logs it and closes the connection.
func (l *gateListener) Accept() (net.Conn, error) {
	select {
	case a := <-l.next:
		return a.conn, a.err
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// deliverResult gives a result to Accept. It returns false if the server stops, which closes all
// connections.
func (l *gateListener) deliverResult(a accepted) bool {
	select {
	case l.next <- a:
		return true
	case <-l.done:
		return false
	}
}

// acceptAll accepts connections until the server stops. It closes those of peers over
// their limit before any cryptography. After an error, http pauses or ends the server.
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
