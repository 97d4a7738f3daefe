package main

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// The messages of the models: over bare sockets, and through the libraries that the daemons use.

// startProbes ticks as memberlist does, probes the next node at some of the ticks, and answers
// the probes of the previous one.
func (m model) startProbes() error {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(m.findAddress(m.Node)))
	if err != nil {
		return err
	}
	next, tick := m.findAddress((m.Node+1)%m.Nodes), time.NewTicker(gossipTick)
	out, in := make([]byte, modelBytes), make([]byte, modelBytes)
	repeatStep(func() error {
		for range ticksPerProbe {
			<-tick.C
		}
		_, err := c.WriteToUDPAddrPort(out, next)
		return err
	})
	repeatStep(func() error {
		_, from, err := c.ReadFromUDPAddrPort(in)
		if err == nil && from != next {
			_, err = c.WriteToUDPAddrPort(in, from)
		}
		return err
	})
	return nil
}

// startMemberlist runs memberlist with encryption and the intervals of candmap/gossip. It has no
// announcements to spread.
func (m model) startMemberlist() error {
	c, at := memberlist.DefaultLANConfig(), m.findAddress(m.Node)
	c.Name, c.BindAddr, c.BindPort, c.AdvertisePort = strconv.Itoa(m.Node), at.Addr().String(), int(at.Port()), int(at.Port())
	c.GossipInterval, c.ProbeInterval = gossipTick, ticksPerProbe*gossipTick
	c.SecretKey, c.EnableCompression, c.LogOutput = make([]byte, 32), false, io.Discard
	list, err := memberlist.Create(c)
	if err == nil && m.Node > 0 {
		_, err = list.Join([]string{m.findAddress(0).String()})
	}
	return err
}

// startEcho answers each message with itself.
func (m model) startEcho() error {
	l, err := net.Listen("tcp", m.findAddress(m.Node).String())
	if err != nil {
		return err
	}
	repeatStep(func() error {
		c, err := l.Accept()
		if err == nil {
			// The wrappers hide the socket, which io.Copy would splice. The leader notices errors.
			_, _ = io.Copy(struct{ io.Writer }{c}, struct{ io.Reader }{c})
		}
		return err
	})
	return nil
}

// connectBare returns a function that sends a message to startEcho and reads the answer.
func connectBare(to netip.AddrPort) (exchange func() error, err error) {
	c, err := net.Dial("tcp", to.String())
	var mu sync.Mutex
	message := make([]byte, modelBytes)
	return func() error {
		mu.Lock()
		defer mu.Unlock()
		if _, err := c.Write(message); err != nil {
			return err
		}
		_, err := io.ReadFull(c, message)
		return err
	}, err
}

// startHTTPEcho is startEcho over TLS and HTTP/2.
func (m model) startHTTPEcho() error {
	l, err := net.Listen("tcp", m.findAddress(m.Node).String())
	if err != nil {
		return err
	}
	echo := func(w http.ResponseWriter, r *http.Request) {
		message, _ := io.ReadAll(r.Body) // a leader that has left needs no answer
		_, _ = w.Write(message)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(echo)}, EnableHTTP2: true}
	s.StartTLS()
	return nil
}

// connectHTTP is connectBare for startHTTPEcho.
func connectHTTP(to netip.AddrPort) (exchange func() error, err error) {
	client := http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	url, message := "https://"+to.String(), make([]byte, modelBytes)
	exchange = func() error {
		answer, err := client.Post(url, "application/octet-stream", bytes.NewReader(message))
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		_, err = io.Copy(io.Discard, answer.Body)
		return err
	}
	return exchange, exchange()
}
