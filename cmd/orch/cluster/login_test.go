package cluster

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/login"
	"orch/engine/security/login/testprovider"
	"orch/internal/shellwords"
)

type account = testprovider.Account

// loginCluster decides logins as an engine does, but issues no certificates.
type loginCluster struct {
	clients.Cluster
	settings *api.LoginSettings
	provider *testprovider.Provider
	alter    func(*api.LoginRequest) // if set, it changes what the client has sent
}

func (c *loginCluster) Login(
	ctx context.Context, r *connect.Request[api.LoginRequest],
) (*connect.Response[api.OperatorCredentials], error) {
	if c.alter != nil {
		c.alter(r.Msg)
	}
	_, key, err := ca.ParseRequest(r.Msg.Csr)
	if err != nil {
		return nil, err
	}
	user, err := login.Verify(ctx, c.settings, r.Msg, key)
	if err != nil {
		return nil, err
	}
	role, note, err := login.Admit(c.settings, user)
	return connect.NewResponse(&api.OperatorCredentials{Role: role.GetRole(), Note: note}), err
}

// login returns the role that an account gets, followed by the note, or the refusal.
func (c *loginCluster) login(t *testing.T, a account) string {
	t.Helper()
	c.provider.SignIn(a)
	ctx := oidc.ClientContext(t.Context(), &http.Client{Transport: c.provider})
	l, err := startLogin(ctx, c.settings, strings.Replace(c.settings.Redirect, ":0/", ":49152/", 1), "state")
	if err != nil {
		return err.Error()
	}
	open, err := http.NewRequest(http.MethodGet, l.address, nil)
	require.NoError(t, err)
	page, err := c.provider.RoundTrip(open)
	require.NoError(t, err)
	back, err := page.Location()
	require.NoError(t, err, "the provider answers %s", page.Status)
	creds, err := l.finish(ctx, c, back.Query())
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(creds.Role + " " + creds.Note)
}

var loginModes = map[string]testprovider.Mode{
	"Okta": testprovider.Okta, "Entra ID": testprovider.EntraID, "GitLab": testprovider.GitLab,
	"Google": testprovider.Google, "Keycloak": testprovider.Keycloak,
}

// recipe sets up a provider and a cluster as a section of the manual says: the command is run, and the redirect URI
// and the optional claims are registered if the text before it names them.
func recipe(t *testing.T, name string) *loginCluster {
	t.Helper()
	manual, err := os.ReadFile("../../../docs/login.md")
	require.NoError(t, err)
	require.Equal(t, len(loginModes), strings.Count(string(manual), "\norch cluster login set "), "recipes")
	m := regexp.MustCompile("(?s)\n## " + name + "\n(.*?)```sh\norch cluster login set (.*?)\n```").FindSubmatch(manual)
	require.NotNil(t, m, "the manual has no recipe for %s", name)
	args, _, err := shellwords.Split(strings.ReplaceAll(string(m[2]), "\\\n", ""))
	require.NoError(t, err)
	var f loginFlags
	flags := pflag.NewFlagSet("set", pflag.ContinueOnError)
	f.add(flags)
	require.NoError(t, flags.Parse(args))
	s, err := f.settings()
	require.NoError(t, err)
	require.NoError(t, login.Check(s))
	named := strings.Split(string(m[1]), "`")
	client := testprovider.Client{ID: "CLIENT_ID", Redirects: named, Claims: named}
	if name == "Google" {
		client.Secret = "CLIENT_SECRET"
	}
	provider := &testprovider.Provider{Mode: loginModes[name], Issuer: s.Issuer, Client: client}
	return &loginCluster{settings: s, provider: provider}
}

func TestLoginRecipes(t *testing.T) {
	const ann, bob, eve = "ann@example.com", "bob@example.com", "eve@example.com"
	for _, c := range []struct {
		provider string
		account  account
		want     string // a regular expression
	}{
		{"Okta", account{Email: ann, Groups: []string{"Everyone", "ops"}}, "^admin$"},
		{"Okta", account{Email: bob, Groups: []string{"Everyone", "dev-web"}}, "^deploy$"},
		{"Okta", account{Email: "Cy.Lee@Example.com", Groups: []string{"Everyone"}}, "^view$"},
		{"Okta", account{Email: eve, Unverified: true}, `has no role.*no claim "groups".*has not verified the address`},

		{"Entra ID", account{Email: ann, Roles: []string{"ops"}}, "^admin$"},
		{"Entra ID", account{Email: bob, Roles: []string{"dev"}}, "^deploy$"},
		{"Entra ID", account{Email: "cy@example.com"}, `^view .*no claim "roles"`},
		{"Entra ID", account{Email: eve, Unverified: true}, "has no role.*has not verified the address"},

		{"GitLab", account{Email: ann, Groups: []string{"example/ops"}}, "^admin$"},
		{"GitLab", account{Email: bob, Inherited: []string{"example/dev-web"}}, "^deploy$"},
		{"GitLab", account{Email: "cy@example.com"}, "^view$"},
		{"GitLab", account{Email: "eve@other.test", Groups: []string{"dev-web"}}, "has no role.*groups: dev-web$"},

		{"Google", account{Email: ann, Domain: "example.com"}, "^admin$"},
		{"Google", account{Email: bob, Domain: "example.com"}, "^deploy$"},
		{"Google", account{Email: "cy@example.com", Domain: "example.com"}, "^view$"},
		{"Google", account{Email: ann}, `has no role.*private Google account.*"hd"`},
		{"Google", account{Email: "eve@other.test", Domain: "other.test"}, "has no role"},

		{"Keycloak", account{Email: ann, Groups: []string{"ops"}}, "^admin$"},
		{"Keycloak", account{Email: bob, Groups: []string{"dev-web"}, Unverified: true}, "^deploy$"},
		{"Keycloak", account{Email: "cy@example.com"}, "^view$"},
		{"Keycloak", account{Email: eve, Groups: []string{"x/ops"}, Unverified: true}, "has no role.*groups: /x/ops"},
	} {
		t.Run(c.provider, func(t *testing.T) {
			c.account.ID = "1"
			assert.Regexp(t, c.want, recipe(t, c.provider).login(t, c.account), "%+v", c.account)
		})
	}
}

func TestLoginWithEntraGroups(t *testing.T) {
	c := recipe(t, "Entra ID")
	const ops = "8f1c2b7e-5d34-4a09-9e6b-0c7a1d2e3f45"
	c.settings.Claim, c.settings.Roles[0].Group = "", ops
	ann := account{ID: "1", Email: "ann@example.com", Groups: []string{ops}}
	c.provider.Client.Claims = nil
	assert.Regexp(t, `has no role.*no claim "groups" \(it sent email, .*"xms_edov"`, c.login(t, ann))
	c.provider.Client.Claims = []string{"groups", "xms_edov"}
	assert.Equal(t, "admin", c.login(t, ann))
	for i := range 200 {
		ann.Groups = append(ann.Groups, fmt.Sprint(i))
	}
	assert.Regexp(t, "^cannot determine the role of ann@example.com: .*too many groups.*--claim roles", c.login(t, ann))
}

// Releases before userinfo send no access token. They get what the ID token alone allows.
func TestLoginOfOlderClients(t *testing.T) {
	ann := account{ID: "1", Email: "ann@example.com", Groups: []string{"ops", "example/ops"}, Domain: "example.com"}
	for provider, want := range map[string]string{
		"Keycloak": "^admin$", "Google": "^admin$", "GitLab": "^view .*newer orch", "Okta": "has no role.*newer orch",
	} {
		c := recipe(t, provider)
		c.alter = func(r *api.LoginRequest) { r.AccessToken = "" }
		assert.Regexp(t, want, c.login(t, ann), provider)
	}
}

// Userinfo counts only with the access token that belongs to the ID token.
func TestLoginWithOtherTokens(t *testing.T) {
	admin := account{ID: "1", Email: "ann@example.com", Groups: []string{"ops", "example/ops"}}
	viewer := account{ID: "2", Email: "cy@example.com"}
	for provider, want := range map[string]string{"GitLab": "belongs to another user", "Okta": "not issued with"} {
		c := recipe(t, provider)
		var earlier *api.LoginRequest
		c.alter = func(r *api.LoginRequest) { earlier = r }
		require.Equal(t, "admin", c.login(t, admin))
		c.alter = func(r *api.LoginRequest) { r.AccessToken = earlier.AccessToken }
		assert.Regexp(t, "^cannot determine the role of cy@example.com: .*"+want, c.login(t, viewer))
		c.alter = func(r *api.LoginRequest) { r.IdToken, r.AccessToken = earlier.IdToken, earlier.AccessToken }
		assert.Contains(t, c.login(t, viewer), "somebody else's key")
	}
}

// A failure of userinfo neither lowers a role nor blocks a login that doesn't depend on it.
func TestLoginWithoutUserinfo(t *testing.T) {
	c := recipe(t, "GitLab")
	c.alter = func(r *api.LoginRequest) { r.AccessToken = "expired" }
	ann := account{ID: "1", Email: "ann@example.com", Groups: []string{"example/ops"}}
	assert.Regexp(t, "^cannot determine the role .*userinfo: 401 Unauthorized", c.login(t, ann))
	slices.Reverse(c.settings.Roles)
	assert.Equal(t, "view", c.login(t, ann))
}

func TestLoginWithWrongIssuer(t *testing.T) {
	c := recipe(t, "GitLab")
	c.settings.Issuer += "/"
	assert.Contains(t, c.login(t, account{}),
		`the provider's issuer is "https://gitlab.com", not "https://gitlab.com/"`)
}
