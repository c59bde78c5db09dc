package state_test

import (
	"testing"

	"orch/engine/state"
)

func TestWhichPortsGetAServiceRemovedFirst(t *testing.T) {
	const (
		tcp   = `ports {publish: 53 protocol: "tcp" mode: "ingress"} `
		udp   = `ports {publish: 53 protocol: "udp" mode: "ingress"} `
		http  = `ports {publish: 53 protocol: "http" mode: "ingress"} `
		host  = `ports {publish: 53 protocol: "tcp" mode: "host"} `
		task  = `task {}`
		binds = `task {host_ports {port: 53 protocol: "tcp"}}`
	)
	for name, c := range map[string]struct {
		old, next  string
		in13, in14 bool
	}{
		"published alike":    {tcp + task, tcp + task, false, false},
		"another protocol":   {tcp + task, http + task, true, true},
		"host mode":          {host + binds, host + binds, true, true},
		"from a host's port": {binds, tcp + task, true, true},
		"to a host's port":   {tcp + task, binds, false, true},
		"both TCP and UDP":   {tcp + udp + task, tcp + udp + task, true, false},
		"from TCP to UDP":    {binds, udp + task, true, false},
		"not published":      {`ports {target: 53} ` + task, `ports {protocol: "http"} ` + binds, false, false},
	} {
		for set, want := range map[uint32]bool{13: c.in13, 14: c.in14} {
			h := &history{T: t, State: state.New(), set: set}
			h.declare(`services {name: "old" ` + c.old + `}`)
			h.declare(`services {name: "next" ` + c.next + `}`)
			if got := h.View().Service("app/old").Removed; got != want {
				t.Errorf("%s in set %d: removed first is %t", name, set, got)
			}
		}
	}
}
