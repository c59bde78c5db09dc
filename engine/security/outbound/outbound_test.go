package outbound_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// cluster has the stack a-shop of the operator team-a, and the stack b of an admin.
func cluster(t *testing.T, grants ...string) state.View {
	t.Helper()
	return clusterState(t, grants...).View()
}

func clusterState(t *testing.T, grants ...string) *state.State {
	t.Helper()
	s := state.New()
	release := func(stack, holder string) *api.Command {
		return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{Release: &api.Release{
			Stack: stack, Number: 1, ConfinedTo: holder, Spec: &api.StackSpec{Name: stack},
		}}}}
	}
	for i, c := range []*api.Command{
		{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Name: "c", Version: state.CommandSet}}},
		{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
			Name: "team-a", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"a-*"},
		}}},
		{Kind: &api.Command_PutAllowances{PutAllowances: &api.PutAllowances{
			Allowances: []*api.Allowance{{Holder: "team-a", Grants: grants}},
		}}},
		release("a-shop", "team-a"), release("b", ""),
	} {
		c.Version = state.CommandSet
		if r := s.Apply(uint64(i+1), c); r.Err != nil {
			t.Fatal(i, r.Err)
		}
	}
	return s
}

func TestProbe(t *testing.T) {
	v := cluster(t, "service:b/metrics", "url:https://metrics.example.com/team-a")
	of := func(service string) string { return api.Url{Scheme: "http", Service: service, Port: 80}.Placeholder() }
	for address, refusal := range map[string]string{
		of("web") + "/health":                     "",
		of("a-shop/web") + "?x=1":                 "",
		of("a-blog/web"):                          "",
		of("b/metrics") + "/api":                  "",
		"https://metrics.example.com/team-a/api":  "",
		of("b/web"):                               "`orch operator allow team-a service:b/web`",
		"http://127.0.0.1:19099/by-probe":         "`orch operator allow team-a url:http://127.0.0.1:19099/by-probe`",
		"https://metrics.example.com/team-b":      "url:https://metrics.example.com/team-b",
		"https://metrics.example.com/team-a/../b": "url:https://metrics.example.com`",
		of("web") + "@127.0.0.1:19099":            "no grant allows this",
		of("web") + "0":                           "no grant allows this",
		"http://127.0.0.1:19099/" + of("web"):     "no grant allows this",
	} {
		err := outbound.Probe(v, "a-shop/web", address)
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("%s: got %v, want %q", address, err, refusal)
		}
		if err := outbound.Probe(v, "b/web", address); err != nil {
			t.Errorf("%s, for an admin's stack: %v", address, err)
		}
	}
}

func TestWebhook(t *testing.T) {
	v := cluster(t, "url:https://chat.example.com/hooks")
	for _, c := range []struct {
		hook             *api.Webhook
		address, refusal string
	}{
		{&api.Webhook{Stack: "a-shop", Declared: true}, "https://chat.example.com/hooks/token", ""},
		{&api.Webhook{Stack: "a-shop", Declared: true}, "http://127.0.0.1:9/token", "url:http://127.0.0.1:9`"},
		{&api.Webhook{Stack: "gone", Declared: true}, "http://127.0.0.1:9/token", "has been removed"},
		{&api.Webhook{Stack: "b", Declared: true}, "http://127.0.0.1:9/token", ""},
		{&api.Webhook{Stack: "a-shop"}, "http://127.0.0.1:9/token", ""},
	} {
		address, _ := url.Parse(c.address)
		err := outbound.Webhook(v, seal.Key{}, c.hook, address)
		if (err == nil) != (c.refusal == "") ||
			err != nil && (!strings.Contains(err.Error(), c.refusal) || strings.Contains(err.Error(), "token")) {
			t.Errorf("%v, %s: got %v, want %q", c.hook, c.address, err, c.refusal)
		}
	}
}

// The webhooks of a confined release stay until an admin's release begins, and so does their confinement.
func TestAQueuedReleaseDoesNotEndConfinement(t *testing.T) {
	s := clusterState(t)
	deploy := func(image, holder string) *api.Release {
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{Image: image},
			Update: &api.RolloutPolicy{Supersede: api.SupersedeQueue},
		}
		stack := &api.StackSpec{Name: "a-shop", Services: []*api.ServiceSpec{web}}
		r := s.Apply(s.View().Index()+1, &api.Command{
			Version: state.CommandSet, Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
				Release:     &api.Release{Stack: stack.Name, ConfinedTo: holder, Spec: stack},
				BaseRelease: s.View().Stack(stack.Name).Release, Versions: map[string]string{"web": image},
			}},
		})
		require.NoError(t, r.Err)
		return s.View().Release(stack.Name, r.Release)
	}
	deploy("web:1", "team-a")
	deploy("web:2", "team-a")
	hook := &api.Webhook{Stack: "a-shop", Declared: true}
	address := &url.URL{Scheme: "https", Host: "chat.example.com"}
	for _, image := range []string{"web:3", "web:4"} { // the second one supersedes the first in the queue
		require.Equal(t, api.PhaseQueued, deploy(image, "").Phase)
		require.ErrorContains(t, outbound.Webhook(s.View(), seal.Key{}, hook, address), "not allowed")
	}
}
