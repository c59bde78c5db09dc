package bootstrap

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
)

func TestPublicAddress(t *testing.T) {
	const private, public, other, vpn = "172.31.5.11", "203.0.113.1", "203.0.113.2", "100.64.0.1"
	parse := func(text string) *api.PublicAddress { // a guess ends with "?"
		if text == "" {
			return nil
		}
		a, err := api.ParsePublicAddress(strings.TrimSuffix(text, "?"))
		require.NoError(t, err)
		a.Guessed = strings.HasSuffix(text, "?")
		return a
	}
	for name, tc := range map[string]struct{ own, dialed, line, stored, want string }{
		"1:1 NAT":                        {own: private, dialed: public, want: public + "?"},
		"a flat network":                 {own: public, dialed: public},
		"a name that only a proxy knows": {own: private},
		"a forwarded port":               {own: private, dialed: "127.0.0.1"},
		"IPv4 comes first":               {own: private, dialed: "2001:db8::1 " + public, want: public + "?"},
		"a name with the own address":    {own: public, dialed: "2001:db8::1 " + public},
		"a second run":                   {own: private, dialed: public, stored: public + "?"},
		"a new address after a stop":     {own: private, dialed: other, stored: public + "?", want: other + "?"},
		"a run from inside":              {own: private, dialed: private, stored: public + "?"},
		"a VPN to a private host":        {own: private, dialed: vpn, want: vpn + "?"},
		"a VPN to a public host":         {own: public, dialed: vpn},
		"a VPN after the internet":       {own: private, dialed: vpn, stored: public + "?"},
		"the operator's choice":          {own: private, dialed: other, stored: public},
		"the operator's none":            {own: private, dialed: public, stored: "none"},
		"public=":                        {own: private, dialed: public, line: other, stored: public, want: other},
		"public= again":                  {own: private, dialed: public, line: other, stored: other},
		"public= confirms a guess":       {own: private, line: public, stored: public + "?", want: public},
		"public=none":                    {own: private, dialed: public, line: "none", stored: public, want: "none"},
	} {
		s := &HostState{Host: &Host{Addr: tc.own, Public: parse(tc.line)}}
		for ip := range strings.FieldsSeq(tc.dialed) {
			s.dialed = append(s.dialed, netip.MustParseAddr(ip))
		}
		got := publicAddress(s, &api.Node{EngineAddress: tc.own + ":4747", PublicAddress: parse(tc.stored)})
		assert.Equal(t, parse(tc.want).String(), got.String(), name)
	}
}

func TestTheAddressOfSeveralLinesIsNoPublicAddress(t *testing.T) {
	o, _ := world(t, "x=1", "x=1", "x=1")
	o.DryRun, o.Hosts[0].Addr = true, "10.1.0.1"
	o.Resolve = func(_ context.Context, d sshexec.Destination) []netip.Addr {
		if d.Address == o.Hosts[0].Address {
			return []netip.Addr{netip.MustParseAddr("203.0.113.1")}
		}
		return []netip.Addr{netip.MustParseAddr("203.0.113.9")}
	}
	r, err := Run(t.Context(), *o)
	require.NoError(t, err)
	var got []string
	for _, p := range r.Plans {
		if last := p.Ops[len(p.Ops)-1]; isPublic(last) {
			got = append(got, p.Host+": "+last.Text)
		}
	}
	assert.Equal(t, []string{"n1: set its public address to 203.0.113.1"}, got)
}

func TestChosenAddress(t *testing.T) {
	running := &api.HostStatus{ClusterId: "c", Address: "10.0.0.1:4747"}
	for _, c := range []struct {
		addr   string
		status *api.HostStatus
		want   string
	}{
		{"", running, ""},
		{"10.0.0.1", nil, ""},
		{"10.0.0.1", running, ""},
		{"banana", nil, "addr=banana is none of its own addresses (10.0.0.1)"},
		{"10.0.0.2", running, "its node has the address 10.0.0.1, which addr=10.0.0.2 doesn't change"},
	} {
		s := &HostState{Host: &Host{Addr: c.addr}, Facts: &Facts{Addresses: []string{"10.0.0.1"}, Status: c.status}}
		checked, got := &checks{all: []*HostState{s}, current: s}, ""
		checked.chosenAddress(s)
		for _, f := range checked.findings {
			got += f.Text
		}
		if got != c.want {
			t.Errorf("addr=%s: %q, want %q", c.addr, got, c.want)
		}
	}
}

func TestAChangedAddressOfAWorkerGetsAWarning(t *testing.T) {
	const probed = "orch-probe-begin\n" + `status={"cluster_id": "c", "role": "agent"}` + "\n" +
		`settings={"advertise": "10.0.0.1:4747"}` + "\norch-probe-end\n"
	facts, err := parseFacts(probed, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]int{"10.0.0.1": 0, "10.0.0.2": 1} {
		s := &HostState{Host: &Host{Addr: addr}, Facts: facts}
		checked := &checks{all: []*HostState{s}, current: s}
		checked.chosenAddress(s)
		if len(checked.findings) != want {
			t.Errorf("addr=%s: %v", addr, checked.findings)
		}
	}
}
