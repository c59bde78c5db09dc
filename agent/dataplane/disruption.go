package dataplane

import "time"

// recoveryTime is how long a node's networks may take to work again after a disruption: WireGuard repeats a handshake
// after 15 s of silence, and Tend restores firewall rules within 10 s.
const recoveryTime = 30 * time.Second

// Disrupted records an event that interrupts this node's networks for a while, such as "Docker has just stopped".
// Meanwhile, the checks of all nodes name it as the cause of a silence.
func (p *Plane) Disrupted(event string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disruption, p.disruptedAt = event, time.Now()
}

// recentDisruption returns the event that this node may still be recovering from, or "".
func (p *Plane) recentDisruption() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.disruptedAt) > recoveryTime {
		return ""
	}
	return p.disruption
}

// handshakeTime is how long the first handshake with a peer may take. One that arrives before the peer knows this node
// is lost, and WireGuard repeats it after 5 s.
const handshakeTime = 12 * time.Second

// connecting returns the ids of the nodes with which the first handshake is still to be expected.
func (p *Plane) connecting() map[string]bool {
	if p.networks == nil || p.networks.mesh == nil {
		return nil
	}
	all := map[string]bool{}
	for _, n := range p.Nodes() {
		isNew := time.Since(p.networks.overlay.PeeredAt(n.MeshAddress)) < handshakeTime
		all[n.Id] = isNew && p.handshake(n.MeshKey) == noHandshake
	}
	return all
}
