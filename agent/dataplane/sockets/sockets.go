// Package sockets opens listening sockets that another process can take over. They are sent
// to it over a Unix socket (SCM_RIGHTS, see unix(7)); clients that connect meanwhile wait in
// the same queue.
package sockets

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// Set holds a process's listening sockets. The nil Set opens sockets that can't be handed
// over. It is safe for concurrent use.
type Set struct {
	mu        sync.Mutex
	inherited map[string]*os.File     // received from another process and not listened on yet
	copied    map[bound]*os.File      // as inherited, but copied from a process that hangs
	open      map[string]syscall.Conn // may include closed ones
}

func key(network, address string) string { return network + " " + address }

// Listen listens for connections, on the socket that another process has handed over for the
// address if there is one. early allows binding an address that this host doesn't have yet.
func (s *Set) Listen(ctx context.Context, network, address string, early bool) (net.Listener, error) {
	var l net.Listener
	var err error
	if f := s.take(network, address); f != nil {
		defer f.Close()
		l, err = net.FileListener(f)
	} else {
		l, err = config(early).Listen(ctx, network, address)
	}
	if err != nil {
		return nil, err
	}
	s.register(network, address, l.Addr(), l.(*net.TCPListener))
	return l, nil
}

// ListenPacket is Listen for datagrams.
func (s *Set) ListenPacket(ctx context.Context, network, address string, early bool) (*net.UDPConn, error) {
	var c net.PacketConn
	var err error
	if f := s.take(network, address); f != nil {
		defer f.Close()
		c, err = net.FilePacketConn(f)
	} else {
		c, err = config(early).ListenPacket(ctx, network, address)
	}
	if err != nil {
		return nil, err
	}
	u := c.(*net.UDPConn)
	s.register(network, address, u.LocalAddr(), u)
	return u, nil
}

func config(early bool) *net.ListenConfig {
	c := &net.ListenConfig{}
	c.SetMultipathTCP(false) // Go's default makes accepting slower, and its connections lack TCP_USER_TIMEOUT
	if early {
		c.Control = func(_, _ string, raw syscall.RawConn) error {
			var err error
			control := raw.Control(func(fd uintptr) {
				err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1)
			})
			if control != nil {
				return control
			}
			return err
		}
	}
	return c
}

func (s *Set) take(network, address string) *os.File {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.inherited[key(network, address)]; f != nil {
		delete(s.inherited, key(network, address))
		return f
	}
	b := boundTo(network, address)
	f := s.copied[b]
	delete(s.copied, b)
	return f
}

func (s *Set) register(network, address string, bound net.Addr, c syscall.Conn) {
	if s == nil {
		return
	}
	// With port 0, the next process will ask for the port that the kernel chose.
	if host, port, err := net.SplitHostPort(address); err == nil && port == "0" {
		_, port, _ = net.SplitHostPort(bound.String())
		address = net.JoinHostPort(host, port)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[string]syscall.Conn{}
	}
	s.open[key(network, address)] = c
}

// Settle closes the sockets that were handed over but aren't listened on.
func (s *Set) Settle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.inherited {
		f.Close()
	}
	for _, f := range s.copied {
		f.Close()
	}
	s.inherited, s.copied = nil, nil
}

// socketsPerMessage is how many sockets a received message may have. Release 0.2.0 sends that many at once.
const socketsPerMessage = 100

// maxMessageSize is the maximum size of a message in bytes: the keys of its sockets, in JSON.
const maxMessageSize = 64 << 10

// Give sends the open sockets to another process. They stay open here.
func (s *Set) Give(to *net.UnixConn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range slices.Sorted(maps.Keys(s.open)) {
		isOpen, err := send(to, k, s.open[k])
		if err != nil {
			return err
		}
		if !isOpen {
			delete(s.open, k)
		}
	}
	return nil
}

// send sends one socket with its key, unless it is closed. It uses the socket's own descriptor, because a process at
// its limit of open files couldn't duplicate it. File().Fd() would also put the socket in blocking mode for all
// processes that share it.
func send(to *net.UnixConn, key string, c syscall.Conn) (isOpen bool, err error) {
	text, _ := json.Marshal([]string{key}) // strings can always be encoded
	raw, closedErr := c.SyscallConn()
	if closedErr != nil {
		return false, nil
	}
	closedErr = raw.Control(func(fd uintptr) { _, _, err = to.WriteMsgUnix(text, unix.UnixRights(int(fd)), nil) })
	return closedErr == nil, err
}

// Take receives the sockets that another process gives, until that process closes from.
func (s *Set) Take(from *net.UnixConn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inherited == nil {
		s.inherited = map[string]*os.File{}
	}
	text := make([]byte, maxMessageSize)
	rights := make([]byte, unix.CmsgSpace(4*socketsPerMessage))
	for {
		n, m, _, _, err := from.ReadMsgUnix(text, rights)
		if n == 0 {
			return nil // end of file, which some kernels report as an error
		}
		if err != nil {
			return err
		}
		if err := s.receive(text[:n], rights[:m]); err != nil {
			return err
		}
	}
}

func (s *Set) receive(text, rights []byte) error {
	var keys []string
	if err := json.Unmarshal(text, &keys); err != nil {
		return fmt.Errorf("cannot read the list of sockets from another process: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil {
		return err
	}
	var fds []int
	for _, m := range messages {
		some, err := unix.ParseUnixRights(&m)
		if err != nil {
			return err
		}
		fds = append(fds, some...)
	}
	for i, fd := range fds {
		unix.CloseOnExec(fd)
		f := os.NewFile(uintptr(fd), "inherited")
		if i >= len(keys) || s.inherited[keys[i]] != nil {
			f.Close()
			continue
		}
		s.inherited[keys[i]] = f
	}
	if len(fds) < len(keys) {
		return fmt.Errorf("received only %d of %d sockets from another process", len(fds), len(keys))
	}
	return nil
}
