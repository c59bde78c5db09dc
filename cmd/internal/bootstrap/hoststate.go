package bootstrap

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"orch/cmd/internal/sshexec"
)

// HostState is a host and the facts that preflight gathered about it.
type HostState struct {
	*Host
	Facts *Facts // nil: see Err
	Err   error  // why it could not be probed

	shell *sshexec.Shell
	// dialed has the IP addresses that the line's host stands for on this machine, unless other lines share them.
	dialed []netip.Addr
	// mayRunOrch is set if it was reached, but not as root, and orch was seen there or could not be ruled out.
	mayRunOrch bool
	// removed is set if orch is stopped on it, and so hasn't learned that the cluster has removed its node.
	removed bool
}

// address returns the address at which other hosts reach it, or "".
func (s *HostState) address() string {
	switch {
	case s.Addr != "":
		return s.Addr
	case s.Facts == nil:
		return ""
	}
	return s.Facts.Address
}

func (s *HostState) engineAddress(port int) string { return joinHost(s.address(), port) }

// setName sets the name of the node if the line has none.
func (s *HostState) setName() {
	if s.Name != "" {
		return
	}
	s.Name = s.Facts.Status.GetName()
	if s.Name != "" {
		return
	}
	s.Name = shortName(s.Address)
	if s.Name == "" || s.Name == "localhost" {
		s.Name = shortName(s.Facts.Hostname)
	}
}

// clusterOf returns the cluster that most of the hosts are in, or "".
func clusterOf(all []*HostState) (id, name string) {
	votes := map[string]int{}
	for _, s := range all {
		if c := s.Facts.clusterID(); c != "" {
			votes[c]++
			if votes[c] > votes[id] {
				id = c
			}
		}
	}
	for _, s := range all {
		if s.Facts.isMemberOf(id) {
			// The name that a daemon reports wins over one from a data folder.
			name = cmp.Or(s.Facts.Status.GetClusterName(), name, s.Facts.ClusterName)
		}
	}
	return id, name
}

func isLoopback(address string) bool {
	ip := net.ParseIP(address)
	return ip != nil && ip.IsLoopback()
}

// healthy returns the hosts without errors.
func healthy(all []*HostState, findings []Finding) []*HostState {
	var good []*HostState
	for _, s := range all {
		if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Host == s.Host && f.Error }) {
			good = append(good, s)
		}
	}
	return good
}
