package endpoints

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestAllRoutesRemoveTheHeadersOfALogin(t *testing.T) {
	login := func(copied ...string) *api.ForwardAuth { return &api.ForwardAuth{Service: "sso", CopyHeaders: copied} }
	s := &api.EndpointService{Id: "s/web", Routes: []*api.RouteSpec{
		{Path: "/login", ForwardAuth: login("Remote-User", "remote_groups", "authorization")},
		{Path: "/other", ForwardAuth: login("remote-user")},
		{Path: "/open"},
		{Path: "/guest", RequestHeaders: map[string]string{"remote-user": "guest"}},
	}}
	want := map[string]map[string]string{
		"/login": {},
		"/other": {"Remote-Groups": ""},
		"/open":  {"Remote-User": "", "Remote-Groups": ""},
		"/guest": {"remote-user": "guest", "Remote-Groups": ""},
	}
	tab := table{routing: &api.EndpointRouting{}}
	for _, r := range s.Routes {
		assert.Equal(t, want[r.Path], tab.ruleOf(s, r).RequestHeaders, r.Path)
	}
}
