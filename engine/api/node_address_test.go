package api_test

import (
	"strings"
	"testing"

	"orch/engine/api"
)

func TestParseHost(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.21": "10.0.0.21", "[fd00::1]": "fd00::1", "n1": "n1", "1.example.com": "1.example.com",
		"0.0.0.0": "error: other hosts can't", "10.0.0.21:4747": "error: a node's ports", "": `error: "" is neither`,
		"10.0.0.256": `error: "10.0.0.256" is neither`, "10.0.0.21/24": `error: "10.0.0.21/24" is neither`,
	} {
		got, err := api.ParseHost(text)
		if err != nil {
			got = "error: " + err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q: %s; want %s", text, got, want)
		}
	}
}

func TestParsePublicAddress(t *testing.T) {
	for text, want := range map[string]string{
		"203.0.113.5": "203.0.113.5", "none": "none", "n1.example.com": "n1.example.com",
		"[2001:db8::1]": "2001:db8::1", "fe80::1%a b": "error", strings.Repeat("a", 254): "error",
		"a b": "error", "203.0.113.5:4747": "error", "": "error",
	} {
		a, err := api.ParsePublicAddress(text)
		got := a.Text()
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("%q: %s; want %s", text, got, want)
		}
	}
}

func TestOperatorPeers(t *testing.T) {
	node := func(name, role, own, public string) *api.Node {
		return &api.Node{
			Id: name, Name: name, Role: role, EngineAddress: own, PublicAddress: &api.PublicAddress{Host: public},
		}
	}
	var got []string
	for _, p := range api.OperatorPeers([]*api.Node{
		node("d", api.RoleEngine, "10.0.0.4:1", "10.0.0.4"), node("c", api.RoleAgent, "10.0.0.3:1", "203.0.113.3"),
		node("b", api.RoleEngine, "10.0.0.2:1", ""), node("a", api.RoleEngine, "10.0.0.1:7", "2001:db8::1"),
	}) {
		got = append(got, p.Name+"="+p.Address)
	}
	if want := "a=[2001:db8::1]:7 a=10.0.0.1:7 b=10.0.0.2:1 d=10.0.0.4:1"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
