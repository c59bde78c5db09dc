package login

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func TestCheck(t *testing.T) {
	good := func() *api.LoginSettings {
		return &api.LoginSettings{
			Issuer: "https://accounts.example.com", ClientId: "orch", Redirect: DefaultRedirect,
			Roles: []*api.LoginRole{{Group: "devs", Role: "deploy"}},
		}
	}
	require.NoError(t, Check(good()))
	for _, c := range []struct {
		change func(s *api.LoginSettings)
		want   string
	}{
		{func(s *api.LoginSettings) { s.Issuer = "accounts" }, `"accounts" is not the URL of a provider`},
		{func(s *api.LoginSettings) { s.Issuer = "http://accounts.example.com" }, "is not the URL of a provider"},
		{func(s *api.LoginSettings) { s.Issuer = "htp://localhost:5556" }, "is not the URL of a provider"},
		{func(s *api.LoginSettings) { s.Valid = durationpb.New(-1) }, "more than 0s"},
		{func(s *api.LoginSettings) { s.Roles[0].Stacks = []string{"["} }, `invalid stack pattern "["`},
		{func(s *api.LoginSettings) { s.ClientId = "" }, "the client id is missing"},
		{func(s *api.LoginSettings) { s.Roles = nil }, "nobody has a role"},
		{func(s *api.LoginSettings) { s.Redirect = "http://example.com:80/x" }, "is not a redirect URI"},
		{func(s *api.LoginSettings) { s.Redirect = "http://localhost:8000" }, "is not a redirect URI"},
		{func(s *api.LoginSettings) { s.Roles[0].Group = "[" }, `invalid group pattern "["`},
		{func(s *api.LoginSettings) { s.Roles[0].Role = "root" }, `not "root"`},
	} {
		s := good()
		c.change(s)
		assert.ErrorContains(t, Check(s), c.want)
	}
}
