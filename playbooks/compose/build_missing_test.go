package compose_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

const sharedImage = `
services:
  web: {build: ., image: "app:1"}
  worker: {build: ., image: "app:1"}
  cron: {image: "app:1"}
`

// withLookup evaluates sharedImage for a cluster that has releases, and answers a lookup with found.
func withLookup(t *testing.T, found *api.ImageLookup, releases ...*api.Release) (*api.StackSpec, string) {
	t.Helper()
	evaluate := func(target compose.Target) (*compose.Playbook, *api.StackSpec) {
		p := forRun(t, sharedImage, nil, target, "Dockerfile", "FROM scratch")
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)})
		if err != nil {
			t.Fatal(err)
		}
		return p, r.Spec
	}
	var target compose.Target
	if len(releases) > 0 {
		target.Stack = releases[0].Spec
		target.ReadReleases(releases)
	}
	p, first := evaluate(compose.Target{})
	err := target.ChooseBuilds(first, p.Buildable, func(*api.StackSpec) ([]*api.ImageLookup, error) {
		if found == nil {
			t.Fatal("it has looked for the image")
		}
		return []*api.ImageLookup{found}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	p, stack := evaluate(target)
	return stack, notesOf(p)
}

func TestAMissingImageIsBuilt(t *testing.T) {
	found, absent := &api.ImageLookup{Image: "app:1"}, &api.ImageLookup{Image: "app:1", Problem: "404", Absent: true}
	denied := &api.ImageLookup{Image: "app:1", Problem: "401"}
	deployedAs := func(image, outcome string) []*api.Release {
		stack, _ := withLookup(t, found)
		for _, s := range stack.Services {
			s.Task.Image = image
		}
		return []*api.Release{{Spec: stack, Outcome: outcome}}
	}
	built, _ := withLookup(t, absent)
	for name, c := range map[string]struct {
		lookup   *api.ImageLookup // nil: there must be none
		releases []*api.Release
		isBuilt  bool
	}{
		"found":                   {found, nil, false},
		"absent":                  {absent, nil, true},
		"denied":                  {denied, nil, true},
		"deployed as a build":     {nil, []*api.Release{{Spec: built}}, true},
		"deployed as pulled":      {nil, deployedAs("app:1@sha256:1", ""), false},
		"deployed from a node":    {nil, deployedAs("app:1", api.OutcomeSucceeded), false},
		"deployed in vain":        {denied, deployedAs("app:1", api.OutcomeFailed), true},
		"another tag, and denied": {denied, deployedAs("app:0@sha256:1", api.OutcomeSucceeded), false},
		"another tag, and absent": {absent, deployedAs("app:0@sha256:1", api.OutcomeSucceeded), true},
	} {
		stack, notes := withLookup(t, c.lookup, c.releases...)
		builds := spec.Builds(stack)
		if c.isBuilt && (len(builds) != 1 || len(builds[0].Services) != 3) || !c.isBuilt && len(builds) > 0 ||
			strings.Contains(notes, "is built from") != c.isBuilt {
			t.Errorf("%s: it has %d builds, and says\n%s", name, len(builds), notes)
		}
	}
}

func TestAnImageThatNoNodeCanLookUpIsNeitherUsedNorBuilt(t *testing.T) {
	unknown := &api.ImageLookup{Image: "app:1", Unknown: "node n1 did not answer"}
	next, _ := withLookup(t, &api.ImageLookup{Image: "app:1"})
	err := new(compose.Target).ChooseBuilds(next, []string{"web"}, func(*api.StackSpec) ([]*api.ImageLookup, error) {
		return []*api.ImageLookup{unknown}, nil
	})
	if err == nil || !strings.Contains(err.Error(), "whether the image app:1 exists (node n1 did not answer)") {
		t.Errorf("got %v", err)
	}

	for _, s := range next.Services {
		s.Task.Image = "app:0@sha256:1"
	}
	stack, notes := withLookup(t, unknown, &api.Release{Spec: next, Outcome: api.OutcomeSucceeded})
	if len(spec.Builds(stack)) > 0 || !strings.Contains(notes, "can't be looked up (node n1 did not answer)") {
		t.Errorf("a service that is deployed with an image is built, or has the notes\n%s", notes)
	}
}
