package dataplane

import (
	"context"
	"slices"
)

// Address is the address at which other hosts reach this one.
type Address struct {
	Host string   // IP address or name
	Own  []string // the host's addresses, if Host is an IP address that isn't among them
	Lost bool     // the host had that address, and no longer has it
}

// Move replaces the address. The node's facts take it to the other nodes.
func (p *Plane) Move(to Address) {
	p.mu.Lock()
	from, behind := p.address, p.behind
	p.address = to
	p.mu.Unlock()
	if to.Host != from.Host && behind != "" {
		p.detectNAT(context.Background(), behind) // the host may now advertise the address of its NAT
	}
	if to.Host != from.Host || to.Lost != from.Lost || !slices.Equal(to.Own, from.Own) {
		p.cfg.Changed()
	}
}

func (p *Plane) currentAddress() Address {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.address
}
