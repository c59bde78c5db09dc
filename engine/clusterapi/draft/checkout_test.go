package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestReplacement(t *testing.T) {
	clone := func(folder, remote string, roots ...string) *api.Checkout {
		return &api.Checkout{Folder: folder, Remote: remote, RootCommits: roots, Subfolder: "docker"}
	}
	shop := clone("/a", "host/shop", "1")
	staging := clone("/a", "host/shop", "1")
	staging.EnvFiles = []string{"staging.env"}
	sibling := clone("/a", "host/shop", "1")
	sibling.Subfolder = "blog/docker"
	withValues := clone("/a", "host/shop")
	withoutValues := clone("/b", "host/shop")
	withoutOthers := clone("/b", "host/shop")
	withValues.SetVariables = []string{"DB_HOST"}
	withoutValues.UnsetVariables = []string{"DB_HOST", "PORT"}
	withoutOthers.UnsetVariables = []string{"PORT"}
	const silent, project, env = "", api.RiskOtherProject, api.RiskOtherEnv
	for name, c := range map[string]struct {
		before, now         *api.Checkout
		keepsOne, keepsNone string
	}{
		"a second checkout":           {shop, clone("/b", "host/shop", "1"), silent, silent},
		"a shallow clone":             {shop, clone("/b", "host/shop"), silent, silent},
		"a rewritten history":         {shop, clone("/a", "host/shop", "2"), silent, silent},
		"a fork, or a template":       {shop, clone("/b", "host/fork", "1"), silent, project},
		"another owner's, shallow":    {shop, clone("/b", "other/shop"), project, project},
		"both are shallow":            {clone("/a", "host/shop"), clone("/b", "other/shop"), project, project},
		"a moved repository":          {shop, clone("/b", "other/shop", "1"), silent, project},
		"moved since a shallow clone": {clone("/a", "host/shop"), clone("/b", "other/shop", "1"), silent, project},
		"a renamed shallow fork":      {shop, clone("/b", "host/fork"), project, project},
		"another repository":          {shop, clone("/b", "host/blog", "2"), project, project},
		"another at the same path":    {shop, clone("/a", "host/blog", "2"), project, project},
		"another without remotes":     {clone("/a", "", "1"), clone("/b", "", "2"), project, project},
		"the same without a remote":   {clone("/a", "", "1"), clone("/a", "", "1"), silent, silent},
		"nothing to compare":          {clone("/a", "", "1"), clone("/b", "host/shop"), silent, project},
		"after a shallow clone":       {clone("/a", "host/shop"), clone("/b", "", "2"), silent, project},
		"at a shallow clone's path":   {clone("/a", "host/shop"), clone("/a", "", "2"), silent, project},
		"after its first commit":      {clone("/a", ""), clone("/a", "", "1"), silent, project},
		"another folder in it":        {shop, sibling, project, project},
		"another env file":            {shop, staging, env, env},
		"no env file any more":        {staging, shop, env, env},
		"a checkout without .env":     {withValues, withoutValues, env, env},
		"its values in the shell":     {withValues, withoutOthers, silent, silent},
		"the same folder without Git": {&api.Checkout{Folder: "/a"}, shop, silent, silent},
		"another folder without Git":  {shop, &api.Checkout{Folder: "/b"}, project, project},
		"no record":                   {nil, staging, silent, project},
	} {
		current := &api.Release{Stack: "s", Spec: stackOf("s", "web data", "db data"), Checkout: c.before}
		for service, want := range map[string]string{"web": c.keepsOne, "blog": c.keepsNone} {
			next := &api.Release{Stack: "s", Spec: stackOf("s", service+" data"), Checkout: c.now}
			got := ""
			for _, r := range replacementRisks(current, current.Spec, next) {
				got += r.Name
			}
			require.Equal(t, want, got, "%s, with %s", name, service)
		}
	}
}

func TestOperatorsChangesKeepTheCheckout(t *testing.T) {
	h := newHistory(t)
	for _, folder := range []string{"a", "b"} {
		d, err := h.project(folder + " a k s")
		require.NoError(t, err)
		d.Release.Checkout = recordedCheckout(h.b.View(), &api.Checkout{Folder: folder})
		h.commit(d, nil)
	}
	h.play("scale")
	require.Equal(t, "b", h.b.View().Release("app", 3).Checkout.GetFolder())
	h.play("rollback -> a a k s")
	require.Equal(t, "a", h.b.View().Release("app", 4).Checkout.GetFolder())
}

func TestAShallowCloneKeepsTheRootCommitsOfItsProject(t *testing.T) {
	current := &api.Release{Checkout: &api.Checkout{
		Folder: "/a", Subfolder: ".", Remote: "host/shop", RootCommits: []string{"1"},
	}}
	for name, c := range map[string]struct {
		now  *api.Checkout
		want []string
	}{
		"a shallow clone": {&api.Checkout{Subfolder: ".", Remote: "host/shop"}, []string{"1"}},
		"a rewritten history": {
			&api.Checkout{Subfolder: ".", Remote: "host/shop", RootCommits: []string{"2"}}, []string{"2"},
		},
		"another remote":   {&api.Checkout{Subfolder: ".", Remote: "host/blog"}, nil},
		"no longer in Git": {&api.Checkout{Folder: "/a"}, nil},
		"no checkout":      {nil, nil},
	} {
		next := &api.Release{Checkout: c.now}
		inheritRootCommits(current, next)
		require.Equal(t, c.want, next.Checkout.GetRootCommits(), name)
	}
}
