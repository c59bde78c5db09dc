package sshexec

import (
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Destination is a host as in the arguments of ssh. Empty fields have their
// values from ssh's configuration.
type Destination struct {
	User    string
	Address string // a name, an alias of ssh's configuration, or an IP
	Port    int    // of SSH
	Key     string // the private key's file
	Jump    string // hosts to go through, as in ssh -J
	HostKey string // SHA256:…, the only one to accept; empty: those in known_hosts
}

// ParseDestination parses [user@]host[:port]; an IPv6 address with a port is
// in brackets.
func ParseDestination(text string) (d Destination, err error) {
	rest := strings.TrimPrefix(text, "ssh://")
	if user, host, found := strings.CutLast(rest, "@"); found {
		d.User, rest = user, host
		if d.User == "" {
			return d, fmt.Errorf("%q has no user before the @", text)
		}
	}
	d.Address = strings.Trim(rest, "[]")
	if net.ParseIP(d.Address) == nil && strings.Contains(rest, ":") {
		host, port, err := net.SplitHostPort(rest)
		if err != nil {
			return d, fmt.Errorf("%q: want [user@]host[:port]: %w", text, err)
		}
		d.Address = host
		if d.Port, err = strconv.Atoi(port); err != nil || d.Port < 1 || d.Port > 65535 {
			return d, fmt.Errorf("%q: a port is a number from 1 to 65535", text)
		}
	}
	looksLikeFlag := strings.HasPrefix(d.Address, "-") || strings.HasPrefix(d.User, "-") // to the system's ssh
	if d.Address == "" || looksLikeFlag || strings.ContainsAny(d.Address, " =/'\"$`;&|<>") {
		return d, fmt.Errorf("%q: want [user@]host[:port]: a line must start with the host", text)
	}
	return d, nil
}
