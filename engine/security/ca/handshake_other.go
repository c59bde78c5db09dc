//go:build !linux

package ca

import "golang.org/x/sys/unix"

// peerClosed is the closest to POLLRDHUP that POSIX has. Only engines use it, and they run on Linux.
const peerClosed = unix.POLLHUP
