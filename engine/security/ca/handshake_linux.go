package ca

import "golang.org/x/sys/unix"

// peerClosed is the event of poll(2) for a connection whose peer has closed it.
const peerClosed = unix.POLLRDHUP
