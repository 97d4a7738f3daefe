package system

import (
	"bufio"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// socket is an entry in one of the kernel's tables of sockets.
type socket struct {
	Connection
	state uint8
	uid   uint32
}

// socketsPerPart is a number of entries that the kernel always returns in the first chunk of a socket
// table. A table of at most this size need not be read twice.
const socketsPerPart = 16

// listSockets reads one of the kernel's socket tables with readTable, and returns its entries without
// duplicates.
//
// The kernel returns a long table in chunks, and resumes by position. If sockets open or close between
// two chunks, it silently repeats or omits an entry. So a long table is read twice and the results are
// merged. A socket is missing only if both reads omit it.
func listSockets(readTable func() ([]socket, error)) ([]socket, error) {
	list, err := readTable()
	if err != nil {
		return nil, err
	}

	if len(list) > socketsPerPart {
		again, err := readTable()
		if err != nil {
			return nil, err
		}
		if !slices.Equal(list, again) {
			list = append(list, again...)
		}
	}

	seen := make(map[Connection]bool, len(list))
	return slices.DeleteFunc(list, func(s socket) bool {
		repeated := seen[s.Connection]
		seen[s.Connection] = true
		return repeated
	}), nil
}

// listSocketsInFile returns the sockets in a table such as /proc/net/tcp.
func listSocketsInFile(path string) ([]socket, error) {
	return listSockets(func() ([]socket, error) { return readSocketFile(path) })
}

func readSocketFile(path string) (list []socket, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the IPv6 tables do not exist on a machine without IPv6
	}
	if err != nil {
		return nil, err
	}

	scan := bufio.NewScanner(f)
	for scan.Scan() {
		if s, ok := parseSocket(scan.Text()); ok {
			list = append(list, s)
		}
	}
	return list, errors.Join(scan.Err(), f.Close())
}

// parseSocket parses a line of /proc/net/tcp, tcp6, udp or udp6.
func parseSocket(line string) (s socket, ok bool) {
	f := strings.Fields(line)
	if len(f) < 10 {
		return s, false
	}
	local, ok1 := parseEndpoint(f[1])
	remote, ok2 := parseEndpoint(f[2])
	state, err1 := strconv.ParseUint(f[3], 16, 5)
	uid, err2 := strconv.ParseUint(f[7], 10, 32)
	s = socket{Connection{local, remote, f[9], state == tcpListen}, uint8(state), uint32(uid)}
	return s, ok1 && ok2 && err1 == nil && err2 == nil
}

// parseEndpoint parses a hexadecimal "ADDRESS:PORT" from a table in /proc/net. The address consists of
// four-byte words in host byte order, which is little-endian on all machines that this program is built
// for.
func parseEndpoint(text string) (netip.AddrPort, bool) {
	addr, port, ok := strings.Cut(text, ":")
	b, err := hex.DecodeString(addr)
	n, perr := strconv.ParseUint(port, 16, 16)
	if !ok || err != nil || perr != nil || len(b)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for i := 0; i < len(b); i += 4 {
		slices.Reverse(b[i : i+4])
	}
	a, ok := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(a.Unmap(), uint16(n)), ok
}
