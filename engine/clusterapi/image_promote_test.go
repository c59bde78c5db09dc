package clusterapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
)

func TestWhichImagesAreOffered(t *testing.T) {
	type push struct{ by, stack, from string } // nobody: before the upgrade
	for name, c := range map[string]struct {
		pushes                      []push
		by, from, offered, withheld string
		hasSecrets                  bool
	}{
		"an admin's":      {pushes: []push{{"admin", "a-test", ""}}, by: "team", offered: "a-test"},
		"the team's":      {pushes: []push{{"team", "a-test", ""}}, by: "admin", offered: "a-test"},
		"another team's":  {pushes: []push{{"admin", "b-test", ""}}, by: "team"},
		"the same, named": {pushes: []push{{"admin", "b-test", ""}}, by: "team", from: "b-test"},
		"a preview's":     {pushes: []push{{"ci", "a-pr-1", ""}}, by: "admin", withheld: "its pusher may not"},
		"a named preview": {pushes: []push{{"ci", "a-pr-1", ""}}, by: "team", from: "a-pr-1", offered: "a-pr-1"},
		"not the named":   {pushes: []push{{"team", "a-test", ""}}, by: "team", from: "a-pr-1"},
		"an old one":      {pushes: []push{{"", "a-test", ""}}, by: "admin", withheld: "before the upgrade"},
		"with secrets":    {pushes: []push{{"team", "a-test", ""}}, by: "team", hasSecrets: true, withheld: "secrets"},
		"pushed again": {
			pushes: []push{{"ci", "a-pr-1", ""}, {"admin", "a-pr-1", ""}}, by: "admin", withheld: "its pusher",
		},
		"an old one, pushed again": {
			pushes: []push{{"", "a-pr-1", ""}, {"admin", "a-pr-1", ""}}, by: "admin", withheld: "its pusher",
		},
		"through another stack": {
			pushes: []push{{"ci", "a-pr-1", ""}, {"admin", "a-pr-2", "a-pr-1"}}, by: "admin", withheld: "its pusher",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := simtest.New()
			for name, stacks := range map[string][]string{"admin": nil, "team": {"a-*"}, "ci": {"a-pr-*"}} {
				_, err := w.Propose(&api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
					Name: name, Role: api.RoleDeploy, KeyDigest: name, Stacks: stacks,
				}}})
				require.NoError(t, err)
			}
			for _, p := range c.pushes {
				image := &api.Image{Stack: p.stack, Id: "id", Platform: "linux/amd64", Sources: []string{"source"}}
				if by := (ca.Identity{Role: ca.Operator, ID: p.by}); p.by != "" {
					require.NoError(t, recordOrigin(w.State.View(), by, image, p.from))
				}
				_, err := w.Propose(putImage(image))
				require.NoError(t, err)
			}
			build := &api.BuildSpec{Context: ".", Platforms: []string{"linux/amd64"}}
			if c.hasSecrets {
				build.Secrets = []*api.BuildSecret{{Id: "env"}}
			}
			web := &api.ServiceSpec{Name: "web", Task: &api.TaskSpec{Build: build}}
			s := &Server{Store: pushStore{state: w.State}}
			ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: c.by})
			found, err := s.drafts().FindImages(ctx, &api.FindImagesRequest{
				Spec:    &api.StackSpec{Name: "a-live", Services: []*api.ServiceSpec{web}},
				Sources: map[string]string{spec.BuildKey(build): "source"}, From: c.from,
			})
			require.NoError(t, err)
			offered := ""
			for _, image := range found[0].Offered {
				offered += image.Stack
			}
			require.Equal(t, c.offered, offered)
			require.Contains(t, found[0].Withheld, c.withheld)
			require.Equal(t, c.withheld == "", found[0].Withheld == "")
		})
	}
}
