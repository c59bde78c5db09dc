package worker_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// listen sets the addresses on which all tasks listen.
func (r *rig) listen(addresses ...string) {
	all := map[string]netip.AddrPort{}
	for _, address := range addresses {
		all[address] = netip.MustParseAddrPort(address)
	}
	r.listeners.Store(&all)
}

func awaiting(ports ...uint32) func(*api.Assignment) {
	return func(a *api.Assignment) {
		a.Ports = []*api.PortSpec{{Target: 80}, {Target: 9229}, {Target: 53, Protocol: api.ProtocolUDP}}
		a.AwaitedPorts = ports
	}
}

func TestFirstTaskIsReadyAtOnceAndReportsItsPorts(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", awaiting()))
		r.want("a", up, true, "")
		r.listen("[::]:80", "0.0.0.0:53", "0.0.0.0:4000")
		r.settle(10 * time.Minute)
		r.listen("[::]:80", "0.0.0.0:9229") // a debugger is attached
		r.settle(time.Minute)
		require.Equal(t, []uint32{api.AnyPort, 80}, r.known["a"].OpenPorts)
	})
}

func TestSuccessorIsReadyOnceItListens(t *testing.T) {
	bubble(t, func(r *rig) {
		r.listen("127.0.0.1:80", "0.0.0.0:9229")
		r.assign(true, as("a", awaiting(80)))
		r.settle(time.Hour)
		r.want("a", starting, false, "it doesn't listen on port 80 yet")
		r.listen("10.0.0.1:80")
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
	})
}

func TestSuccessorWithoutDeclaredPortsIsReadyOnceItListensOnAny(t *testing.T) {
	bubble(t, func(r *rig) {
		r.listen("127.0.0.1:80")
		r.assign(true, as("a", func(a *api.Assignment) { a.AwaitedPorts = []uint32{api.AnyPort} }))
		r.settle(time.Hour)
		r.want("a", starting, false, "it doesn't listen on any port yet")
		r.listen("0.0.0.0:4000")
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
		require.Equal(t, []uint32{api.AnyPort}, r.known["a"].OpenPorts)
	})
}

func TestPortThatOpensOnDemandOnlyDelaysASuccessor(t *testing.T) {
	bubble(t, func(r *rig) {
		r.listen("0.0.0.0:80")
		r.assign(true, as("a", awaiting(80, 9229)))
		r.settle(20 * time.Second)
		r.want("a", starting, false, "port 9229")
		r.settle(15 * time.Second)
		r.want("a", up, true, "")
	})
}

func TestPortsNeverMakeAnAdoptedOrUncheckedTaskUnready(t *testing.T) {
	bubble(t, func(r *rig) {
		r.listen("0.0.0.0:80")
		r.assign(true, as("a", awaiting(80)))
		r.listen()
		r.begin()
		unchecked := func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: api.HealthNone} }
		r.assign(true, as("a", awaiting(80), wasUp), as("b", awaiting(80), unchecked))
		r.settle(time.Minute)
		r.want("a", up, true, "")
		r.want("b", up, true, "")
	})
}
