package cilogin_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/cilogin"
	"orch/engine/security/login/testprovider"
	"orch/engine/state"
)

const audience = "orch:c1"

type changes = map[string]any

// draft returns a rule that deploys stack shop, with claims like "a=1 b=2".
func draft(provider, issuer, claims string) *api.CiRule {
	r := &api.CiRule{
		Provider: provider, Issuer: issuer, Role: api.RoleDeploy, Stacks: []string{"shop"}, Claims: map[string]string{},
	}
	for _, claim := range strings.Fields(claims) {
		name, value, _ := strings.Cut(claim, "=")
		r.Claims[name] = value
	}
	return r
}

// rule returns a stored rule. Unlike a new one, it may have no condition on the ref.
func rule(t *testing.T, provider, issuer, claims string) *api.CiRule {
	t.Helper()
	p, err := cilogin.ProviderOf(provider)
	require.NoError(t, err)
	r, err := cilogin.Complete(draft(provider, issuer, p.Ref+"=refs/* "+claims))
	require.NoError(t, err)
	if !strings.Contains(claims, p.Ref+"=") {
		delete(r.Claims, p.Ref)
	}
	return r
}

func TestInvalidRules(t *testing.T) {
	admin, unlimited, named := draft("github", "", "repository_id=1"), draft("github", "", "repository_id=1"),
		draft("github", "", "repository_id=1")
	admin.Role, unlimited.Stacks, named.Name = api.RoleAdmin, nil, "a:b"
	for r, want := range map[*api.CiRule]string{
		nil:       "github or gitlab",
		admin:     "can't be an admin",
		unlimited: "needs --stack",
		named:     "invalid rule name",

		draft("github", "", "repository=acme/shop"):                     "numeric id",
		draft("github", "", "repository_id=7*"):                         "numeric id",
		draft("gitlab", "", "repository_id=74"):                         "numeric id",
		draft("github", "", "repository_id=1 sub=repo:acme/shop:*"):     "claim sub",
		draft("github", "", "repository_id=1 aud=x"):                    "checks itself",
		draft("github", "", "repository_id=1 actor_id=1*"):              "is an id",
		draft("github", "", "repository_id=1 event_name=pull_request*"): "name each event",
		draft("github", "", "repository_id=1 event_name="):              "needs a name and a value",
		draft("github", "", "repository_id=1 ref=main"):                 "refs/heads/main for a branch",
		draft("gitlab", "", "project_id=1 ref=main"):                    "same for a branch and a tag",
		draft("gitlab", "http://gitlab.example.com", "project_id=1"):    "invalid issuer",
		draft("gitlab", "gitlab.example.com", "project_id=1"):           "invalid issuer",

		draft("github", "", "repository_id=1"):                        "needs --ref",
		draft("github", "", "repository_id=1 environment=production"): "needs --ref",
		draft("gitlab", "", "project_id=1 ref_protected=true"):        "needs --ref",

		draft("github", "", "repository_id=1 event_name=merge_request_event"): "--event pull_request",
		draft("gitlab", "", "project_id=1 pipeline_source=pull_request"):      "--event merge_request_event",
	} {
		_, err := cilogin.Complete(r)
		require.ErrorContains(t, err, want, "%v", r)
	}
}

func TestWhichJobsAreAdmitted(t *testing.T) {
	github, stop := testprovider.GitHubActions()
	defer stop()
	gitlab, stop := testprovider.GitLabCI()
	defer stop()
	const hub, lab = "repository_id=74 ", "project_id=20 "
	const merges = lab + "pipeline_source=merge_request_event"
	request := func(c changes) changes {
		maps.Copy(c, changes{"pipeline_source": "merge_request_event"})
		return c
	}
	for _, c := range []struct {
		claims  string
		job     changes
		refusal string
	}{
		{hub + "ref=refs/heads/main", nil, ""},
		{hub, changes{"repository": "acme/renamed", "sub": "repo:acme@65/renamed@74:ref:refs/heads/main"}, ""},
		{hub, changes{"repository_id": "75"}, `no trust rule admits the claim repository_id = "75"`},
		{hub, changes{"repository_id": nil}, `the claim repository_id = ""`},
		{hub, changes{"repository_id": []string{"74"}}, `the claim repository_id = ""`},
		{"repository_id=9007199254740993", changes{"repository_id": int64(9007199254740993)}, ""},
		{"repository_id=9007199254740992", changes{"repository_id": int64(9007199254740993)}, "repository_id"},
		{hub + "ref=refs/heads/main", changes{"ref": "refs/heads/main2"}, `the claim ref = "refs/heads/main2"`},
		{hub + "ref=refs/heads/fix*", changes{"ref": "refs/heads/fix/a"}, ""},
		{hub + "ref=refs/pull/*/merge", changes{"ref": "refs/pull/merge"}, "the claim ref"},
		{hub, changes{"ref": "refs/heads/topic"}, ""},
		{hub + "ref=refs/*", changes{"ref": "refs/pull/7/merge"}, ""},
		{hub + "ref=refs/*/v*.0", changes{"ref": "refs/tags/v1.0"}, ""},
		{hub + "actor=renovate[bot]", changes{"actor": "renovateb"}, "the claim actor"},
		{hub + "environment=*", nil, "a token without the claim environment"},
		{hub, changes{"event_name": "workflow_dispatch"}, ""},
		{hub + "ref=refs/heads/main", changes{"event_name": "pull_request_target"}, "the claim event_name"},
		{hub + "ref=refs/heads/main", changes{"event_name": "issue_comment"}, "the claim event_name"},
		{hub + "ref=refs/heads/main", changes{"event_name": "workflow_run"}, "the claim event_name"},
		{hub + "event_name=pull_request", changes{"event_name": "pull_request_target"}, "the claim event_name"},
		{hub + "event_name=push,pull_request_target", changes{"event_name": "pull_request_target"}, ""},

		{lab + "ref_path=refs/heads/main ref_protected=true runner_id=1", nil, ""},
		{lab + "ref_path=refs/heads/main", changes{"ref_type": "tag", "ref_path": "refs/tags/main"}, "ref_path"},
		{lab + "ref_protected=true", changes{"ref_protected": "false"}, `the claim ref_protected = "false"`},
		{lab, changes{"job_project_id": nil}, ""},
		{lab + "ref_path=refs/heads/main", request(changes{}), "the claim pipeline_source"},
		{lab, changes{"pipeline_source": "parent_pipeline"}, "the claim pipeline_source"},
		{lab + "pipeline_source=push,pull_request", nil, ""},
		{lab + "groups_direct=acme/ops", changes{"groups_direct": []string{"dev", "acme/ops"}}, ""},
		{lab + "groups_direct=acme/*", changes{"groups_direct": []string{"dev", "acme/ops"}}, ""},
		{lab + "groups_direct=a*s", changes{"groups_direct": []string{"acme", "ops"}}, "any element of the claim"},
		{lab + "groups_direct=*", changes{"groups_direct": []any{"", nil, changes{}}}, "any element of the claim"},
		{merges, request(changes{}), ""},
		{merges, request(changes{"project_id": "21"}), "from a fork"},
		{merges, request(changes{"job_project_id": "21"}), "from a fork"},
	} {
		name, ci := "github", github
		if strings.HasPrefix(c.claims, lab) {
			name, ci = "gitlab", gitlab
		}
		rules := []*api.CiRule{rule(t, name, ci.Issuer, c.claims)}
		token, err := cilogin.Verify(t.Context(), rules, audience, ci.Token(audience, c.job))
		require.NoError(t, err)
		if _, err = cilogin.Match(rules, token, ""); c.refusal == "" {
			require.NoError(t, err, "%v", c)
		} else {
			require.ErrorContains(t, err, c.refusal, "%v", c)
		}
	}
}

func TestSeveralRules(t *testing.T) {
	main, all := rule(t, "github", "https://a.test", "repository_id=74 ref=refs/heads/main"),
		rule(t, "github", "https://a.test", "repository_id=74")
	main.Name, all.Name = "production", "previews"
	rules := []*api.CiRule{main, all, rule(t, "github", "https://b.test", "repository_id=75")}
	job := cilogin.Claims{
		"iss": "https://a.test", "repository_id": "74", "ref": "refs/heads/main", "event_name": "push",
	}
	_, err := cilogin.Match(rules, cilogin.Token{Claims: job}, "")
	require.ErrorContains(t, err, "several trust rules admit this job (production, previews)")
	got, err := cilogin.Match(rules, cilogin.Token{Claims: job}, "production")
	require.NoError(t, err)
	require.Same(t, main, got)

	job["ref"] = "refs/heads/topic"
	_, err = cilogin.Match(rules, cilogin.Token{Claims: job}, "production")
	require.ErrorContains(t, err, `"production" doesn't admit the claim ref`)
	require.NotContains(t, err.Error(), "main")

	// Ids are only unique for their issuer, and a stranger learns nothing, not even whether a rule exists.
	job["repository_id"] = "75"
	_, err = cilogin.Match(rules, cilogin.Token{Claims: job}, "")
	require.EqualError(t, err,
		"no trust rule admits the claim repository_id = \"75\": an admin can add one with `orch cluster trust add`")
	for _, name := range []string{"production", "unknown"} {
		_, err = cilogin.Match(rules, cilogin.Token{Claims: job}, name)
		require.EqualError(t, err, `no trust rule named "`+name+`" admits the claim repository_id = "75"`)
	}
}

func TestInvalidTokens(t *testing.T) {
	ci, stop := testprovider.GitHubActions()
	defer stop()
	other, stop := testprovider.GitHubActions()
	defer stop()
	rules := []*api.CiRule{rule(t, "github", ci.Issuer, "repository_id=74")}
	a, b := strings.Split(ci.Token(audience, nil), "."), strings.Split(ci.Token(audience, nil), ".")
	for token, want := range map[string]string{
		"":                             "not a JSON Web Token",
		"{." + a[1] + ".}":             "not a JSON Web Token",
		a[0] + "." + a[1] + "." + b[2]: "signature",
		a[0] + "." + a[1] + ".":        "cannot verify",

		other.Token(audience, nil): "claim iss",
		ci.Token("orch:c2", nil):   "claim aud",

		ci.Token("", changes{"aud": []string{audience, "vault"}}):            "claim aud",
		ci.Token(audience, changes{"exp": time.Now().Unix() - 1}):            "claim exp",
		ci.Token(audience, changes{"exp": nil}):                              "claim exp",
		ci.Token(audience, changes{"nbf": time.Now().Add(time.Hour).Unix()}): "nbf",
		ci.Token(audience, changes{"jti": nil}):                              "claim jti",
	} {
		_, err := cilogin.Verify(t.Context(), rules, audience, token)
		require.ErrorContains(t, err, want)
	}

	moved, stop := testprovider.GitLabCI()
	defer stop()
	moved.KeysURL = other.KeysURL
	rules = []*api.CiRule{rule(t, "gitlab", moved.Issuer, "project_id=20")}
	_, err := cilogin.Verify(t.Context(), rules, audience, moved.Token(audience, nil))
	require.ErrorContains(t, err, "only the issuer's own host")
	require.Zero(t, other.Requests.Load(), "requests to a server that no rule names")
}

func TestLifeOfALogin(t *testing.T) {
	s, now, index := state.New(), time.Unix(1000, 0).UTC(), uint64(0)
	apply := func(c *api.Command) error {
		index++
		c.Time, c.Version = timestamppb.New(now), state.CommandSet
		return s.Apply(index, c).Err
	}
	put := func() *api.CiRule {
		r := rule(t, "github", "", "repository_id=74")
		require.NoError(t, apply(&api.Command{Kind: &api.Command_PutCiRule{PutCiRule: r}}))
		return s.View().CiRule(r.Name)
	}
	expiry := now.Add(3 * time.Hour)
	admit := func(r *api.CiRule, jti string) error {
		m, err := cilogin.Admission(r, cilogin.Token{Claims: cilogin.Claims{"jti": jti}, Expiry: expiry}, "key", now)
		require.NoError(t, err)
		return apply(&api.Command{Kind: &api.Command_AdmitCi{AdmitCi: m}})
	}
	// advance moves to the time at which the loop is due, and applies its command.
	advance := func() {
		commands, wake := cilogin.Next(s.View(), now)
		require.Empty(t, commands)
		now = wake
		commands, _ = cilogin.Next(s.View(), now)
		require.Len(t, commands, 1)
		require.NoError(t, apply(commands[0]))
	}
	ann := &api.Operator{Name: "ann", Role: api.RoleAdmin, KeyDigest: "k"}
	require.NoError(t, apply(&api.Command{Kind: &api.Command_PutOperator{PutOperator: ann}}))

	r, start := put(), now
	require.NoError(t, admit(r, "a"))
	require.NoError(t, admit(r, "b"))
	require.Len(t, s.View().Operators(), 3)
	require.Equal(t, "trust:github-74", s.View().Operators()[1].Holder)
	require.ErrorContains(t, admit(r, "a"), "already been used")

	advance()
	require.Equal(t, time.Hour, now.Sub(start))
	require.Len(t, s.View().Operators(), 1)
	require.ErrorContains(t, admit(r, "a"), "already been used", "after its login has expired")

	require.NoError(t, admit(r, "c"))
	replaced := put()
	require.Len(t, s.View().Operators(), 1)
	require.ErrorContains(t, admit(r, "d"), "has changed meanwhile")
	require.ErrorContains(t, admit(replaced, "c"), "already been used", "after its rule was replaced")

	require.NoError(t, admit(replaced, "d"))
	remove := &api.RemoveCiRule{Name: r.Name}
	require.NoError(t, apply(&api.Command{Kind: &api.Command_RemoveCiRule{RemoveCiRule: remove}}))
	require.Len(t, s.View().Operators(), 1)
	require.ErrorContains(t, admit(replaced, "e"), "has changed meanwhile")

	advance()
	require.Empty(t, s.View().CiTokens())
	require.ErrorContains(t, admit(put(), "a"), "has expired", "after it was forgotten")
	commands, wake := cilogin.Next(s.View(), now)
	require.Empty(t, commands)
	require.Zero(t, wake)
}
