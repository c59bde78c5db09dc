package compose_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

func TestAnUnsupportedBuildNeedsItsImage(t *testing.T) {
	const (
		unnamed = "{build: .}"
		named   = "{build: ., image: 'app:2'}"
	)
	found, silent := &api.ImageLookup{}, &api.ImageLookup{Problem: "node n2 did not answer"}
	absent, denied := &api.ImageLookup{Problem: "404", Absent: true}, &api.ImageLookup{Problem: "401"}
	for name, c := range map[string]struct {
		service             string
		deployed            string           // its image; "build": one that orch has built
		onNodes, inRegistry *api.ImageLookup // nil: there must be no such lookup
		want                string
	}{
		"nowhere":                {unnamed, "", absent, nil, "No available node has the image shop-web"},
		"built by orch so far":   {unnamed, "build", absent, nil, "No available node has the image shop-web"},
		"on a node":              {unnamed, "", found, nil, ""},
		"maybe on a silent node": {unnamed, "", silent, nil, ""},
		"deployed":               {unnamed, "shop-web", nil, nil, ""},
		"deployed, but stopped":  {unnamed, "shop-web", absent, nil, "No available node has the image shop-web"},
		"without tasks":          {"{build: ., deploy: {replicas: 0}}", "", nil, nil, ""},
		"in another profile":     {"{build: ., profiles: [debug]}", "", nil, nil, ""},
		"named, and on a node":   {named, "", found, nil, ""},
		"pushed":                 {named, "build", absent, found, ""},
		"not pushed":             {named, "build", absent, absent, "app:2 either, and it can't be pulled (404)"},
		"denied":                 {named, "", absent, denied, "it can't be pulled (401)"},
		"a new tag, not pushed":  {named, "app:1", absent, absent, "it can't be pulled (404)"},
		"a new tag in an outage": {named, "app:1", absent, denied, ""},
		"always built":           {"{build: ., image: app, pull_policy: build}", "", absent, absent, "(404)"},
	} {
		t.Run(name, func(t *testing.T) {
			target := compose.Target{Builds: map[string]compose.BuildChoice{"web": {Instead: "app:2"}}}
			p := forRun(t, "services: {db: {image: db}, web: "+c.service+"}", nil, target)
			r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)})
			require.NoError(t, err)
			if c.deployed != "" {
				task := &api.TaskSpec{Image: c.deployed}
				if c.deployed == "build" {
					task.Build = &api.BuildSpec{}
				}
				target.Stack = &api.StackSpec{Services: []*api.ServiceSpec{{Name: "web", Task: task}}}
				target.IsStopped = strings.HasSuffix(name, "stopped")
				target.ReadReleases([]*api.Release{{Spec: target.Stack, Outcome: api.OutcomeSucceeded}})
			}
			err = target.RefuseMissingImages(r.Spec, p.Unsupported, func(s *api.StackSpec) ([]*api.ImageLookup, error) {
				result := c.inRegistry
				if s.Services[0].Task.Pull == api.PullNever {
					result = c.onNodes
				}
				require.NotNil(t, result)
				return []*api.ImageLookup{result}, nil
			})
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, "web: its image can't be built, as Dockerfile is missing: create it. ")
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestTheMissingSecretOfABuildIsNamed(t *testing.T) {
	const text = "services: {web: {build: {context: ., secrets: [s]}}}\nsecrets: {s: {file: s.txt}}"
	notes := notesOf(forRun(t, text, nil, compose.Target{}, "Dockerfile", "FROM scratch"))
	require.Contains(t, notes, "s.txt is missing")
}
