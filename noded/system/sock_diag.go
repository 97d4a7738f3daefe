package system

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The kernel lists connections in two ways: in binary through sock_diag(7), and as text in /proc/net.
// Either way it walks a table that is large on a machine with much memory. That takes milliseconds even
// if the table is empty, so callers first check whether sshd has any clients.

// Sizes of the kernel's inet_diag_req_v2, inet_diag_sockid and inet_diag_msg.
const (
	diagID      = 48
	diagRequest = 8 + diagID
	diagMessage = 4 + diagID + 20

	diagTimeout = time.Second // receive timeout for sock_diag; the kernel normally answers at once
)

// diagConnections lists the TCP connections that match w, using sock_diag.
func diagConnections(w ConnectionFilter) ([]Connection, error) {
	sockets, err := askDiag(w.states(), w.Remote)
	return w.selectConnections(sockets), err
}

// diagListeners lists the listening TCP sockets, using sock_diag. That is cheap, because the kernel
// keeps them in a separate, small table.
func diagListeners() (list []Listener, err error) {
	sockets, err := askDiag(1<<tcpListen, 0)
	for _, s := range sockets {
		list = append(list, Listener{s.Connection, "tcp", s.uid})
	}
	return list, err
}

// askDiag queries sock_diag for the TCP sockets whose state is in the given bit mask. If a nonzero
// remote port is given, askDiag asks only for sockets with that port.
func askDiag(states uint32, remote uint16) (list []socket, err error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return nil, fmt.Errorf("open sock_diag: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(fd)) }()

	limit := unix.NsecToTimeval(int64(diagTimeout))
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
		return nil, fmt.Errorf("open sock_diag: %w", err)
	}

	for _, family := range []byte{unix.AF_INET, unix.AF_INET6} {
		part, err := listSockets(func() ([]socket, error) {
			if err := unix.Sendto(fd, encodeDiagRequest(family, states, remote), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
				return nil, err
			}
			return readDiag(fd)
		})
		if err != nil {
			return nil, fmt.Errorf("ask sock_diag: %w", err)
		}
		list = append(list, part...)
	}
	return list, nil
}

// encodeDiagRequest encodes the netlink request of askDiag for one address family. The port is in network
// byte order, and the other fields in host byte order.
func encodeDiagRequest(family byte, states uint32, remote uint16) []byte {
	b := make([]byte, unix.SizeofNlMsghdr+diagRequest)
	binary.NativeEndian.PutUint32(b, uint32(len(b)))
	binary.NativeEndian.PutUint16(b[4:], unix.SOCK_DIAG_BY_FAMILY)
	binary.NativeEndian.PutUint16(b[6:], unix.NLM_F_REQUEST|unix.NLM_F_DUMP)
	r := b[unix.SizeofNlMsghdr:]
	r[0], r[1] = family, unix.IPPROTO_TCP
	binary.NativeEndian.PutUint32(r[4:], states)
	binary.BigEndian.PutUint16(r[10:], remote)
	return b
}

// diagBuffer is the receive buffer for one datagram of a sock_diag response.
type diagBuffer [64 << 10]byte

var diagBuffers = sync.Pool{New: func() any { return new(diagBuffer) }}

// readDiag reads a complete sock_diag response from the netlink socket fd.
func readDiag(fd int) (list []socket, err error) {
	space := diagBuffers.Get().(*diagBuffer)
	defer diagBuffers.Put(space)
	buf := space[:]

	for {
		n, _, flags, from, err := unix.Recvmsg(fd, buf, nil, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if k, ok := from.(*unix.SockaddrNetlink); !ok || k.Pid != 0 || flags&unix.MSG_TRUNC != 0 {
			return nil, errors.New("an answer is cut off, or not from the kernel")
		}

		messages, err := syscall.ParseNetlinkMessage(buf[:n])
		if err != nil {
			return nil, err
		}

		if cap(list)-len(list) < len(messages) {
			// Double the capacity explicitly, because append grows a long slice in small steps.
			list = slices.Grow(list, len(list)+len(messages))
		}
		for _, m := range messages {
			s, done, err := parseDiag(m)
			if done || err != nil {
				return list, err
			}
			list = append(list, s)
		}
	}
}

// parseDiag decodes one netlink message of a sock_diag response. done is true for the message that ends
// the response.
func parseDiag(m syscall.NetlinkMessage) (s socket, done bool, err error) {
	switch {
	case m.Header.Flags&unix.NLM_F_DUMP_INTR != 0:
		return s, false, errors.New("the list changed while it was made")
	case m.Header.Type == unix.NLMSG_DONE, m.Header.Type == unix.NLMSG_ERROR:
		if len(m.Data) >= 4 {
			if code := int32(binary.NativeEndian.Uint32(m.Data)); code < 0 {
				return s, true, syscall.Errno(-code)
			}
		}
		return s, true, nil
	case m.Header.Type != unix.SOCK_DIAG_BY_FAMILY || len(m.Data) < diagMessage:
		return s, false, fmt.Errorf("unexpected message of type %d with %d bytes", m.Header.Type, len(m.Data))
	}

	size := 4
	if m.Data[0] == unix.AF_INET6 {
		size = 16
	}
	end := func(port, addr int) netip.AddrPort {
		a, _ := netip.AddrFromSlice(m.Data[addr : addr+size]) // cannot fail for 4 or 16 bytes
		return netip.AddrPortFrom(a.Unmap(), binary.BigEndian.Uint16(m.Data[port:]))
	}

	inode := binary.NativeEndian.Uint32(m.Data[diagMessage-4:])
	s.state = m.Data[1] & 31
	s.uid = binary.NativeEndian.Uint32(m.Data[diagMessage-8:])
	s.Connection = Connection{end(4, 8), end(6, 24), strconv.FormatUint(uint64(inode), 10), s.state == tcpListen}
	return s, false, nil
}
