package dataplane

import (
	"fmt"
	"net"

	"orch/engine/api"
)

// CheckARP returns a failed check for each node whose relay Check hasn't reached, and for whose address this host has a
// permanent ARP entry. checks are the results of Check.
func (p *Plane) CheckARP(checks []*api.Finding) []*api.Finding {
	return fixedEntriesOfUnreached(checks, p.Nodes(), func(address string) string {
		for entry := range readFixedNeighbours() {
			if entry.address != address {
				continue
			}
			if device, err := net.InterfaceByIndex(entry.link); err == nil {
				return device.Name
			}
		}
		return ""
	})
}

// fixedEntriesOfUnreached is the decision of CheckARP. deviceOf returns the device that has a permanent entry for an
// address, or "". Such an entry may be intended and right, so it is only reported for a node that isn't reached.
func fixedEntriesOfUnreached(
	checks []*api.Finding, peers []*api.EndpointNode, deviceOf func(address string) string,
) (found []*api.Finding) {
	addresses := map[string]string{} // by name
	for _, peer := range peers {
		addresses[peer.Name] = peer.Address
	}
	for _, check := range checks {
		if check.What != api.CheckRelay || check.Ok {
			continue
		}
		address := addresses[check.Peer]
		if device := deviceOf(address); device != "" {
			text := fmt.Sprintf("%s has a permanent ARP entry for %s's address, which may be wrong: "+
				"if it is, run `ip neighbour del %s dev %s` on %[1]s", check.Node, check.Peer, address, device)
			found = append(found, &api.Finding{Node: check.Node, Peer: check.Peer, What: api.CheckARP, Text: text})
		}
	}
	return found
}
