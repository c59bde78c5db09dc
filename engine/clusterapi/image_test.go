package clusterapi_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// desk is a clusterapi.Server over a simulated cluster, with a registry whose tags a test sets.
type desk struct {
	*testing.T
	*clusterapi.Server
	world *simulate.World
	stack *api.StackSpec

	mu    sync.Mutex
	tags  map[string]*api.ImageDigest // by image; nil: the node isn't connected
	nodes map[string]*api.ImageDigest // by node: what it answers instead
	asked []string                    // the nodes that were told to ask the registry

	isUnwritten bool // what nodes say about the folders of their tasks
	hasClients  bool // and about their connections
	preview     *api.FolderPreview
}

func (d *desk) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	r, err := d.world.Propose(c)
	return r, errors.Join(err, d.world.Settle())
}
func (d *desk) View() state.View             { return d.world.State.View() }
func (d *desk) Leader() (string, string)     { return "a", "" }
func (d *desk) Wake() <-chan struct{}        { return nil }
func (d *desk) Take() ([]state.Change, bool) { return nil, false }
func (d *desk) Stop()                        {}
func (d *desk) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	return d.stack, nil, nil
}

func (d *desk) AwaitConnected(context.Context, string) bool { return true }

func (d *desk) Ask(_ context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if ask.GetImage() == nil {
		return &api.Answer{Unwritten: d.isUnwritten, HasClients: d.hasClients, Folder: d.preview}, nil
	}
	q := ask.GetImage()
	found := cmp.Or(d.nodes[node], d.tags[q.Image])
	switch {
	case found == nil:
		return nil, errors.New("node " + node + " is not connected")
	case !q.LocalOnly:
		d.asked = append(d.asked, node)
	case !found.Local:
		found = &api.ImageDigest{Problem: "the registry was not asked"}
	}
	return &api.Answer{Image: found}, nil
}

func newDesk(t *testing.T) *desk {
	d := &desk{T: t, world: simtest.New(), tags: map[string]*api.ImageDigest{}}
	d.Server = &clusterapi.Server{
		Store: d, Watch: func() clusterapi.Watcher { return d }, Evaluator: d, Nodes: d, Strategy: d.world.Strategy,
	}
	for _, name := range []string{"a", "b"} {
		if err := d.world.NodeUp(&api.Node{Id: name, Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// declare returns a stack with services that are named like their images.
func (d *desk) declare(pull string, images ...string) {
	d.stack = &api.StackSpec{Name: "s"}
	for _, image := range images {
		name, _, _ := strings.Cut(image, ":")
		d.stack.Services = append(d.stack.Services, &api.ServiceSpec{
			Name: name, Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{
				Runtime: "docker", Image: image, Pull: pull,
			},
		})
	}
}

func (d *desk) apply(ask *api.ApplyRequest) *api.ApplyResponse {
	d.Helper()
	ask.Bundle = &api.Bundle{Hash: "b"}
	r, err := d.Apply(d.Context(), connect.NewRequest(ask))
	if err != nil {
		d.Fatal(err)
	}
	return r.Msg
}

func (d *desk) runs(service, want string) {
	d.Helper()
	if got := d.View().Service("s/" + service).Spec.Task.Image; got != want {
		d.Errorf("service %s runs %s, want %s", service, got, want)
	}
}

// A tag is resolved for a deployment, and stands for that image in scales and rollbacks.
func TestATagIsResolvedOncePerRelease(t *testing.T) {
	d := newDesk(t)
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("missing", "app:1")
	d.apply(&api.ApplyRequest{})
	d.runs("app", "app:1@sha256:1")

	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:2"} // pushed again
	if _, err := d.ScaleService(t.Context(), connect.NewRequest(&api.ScaleServiceRequest{
		Service: "s/app", Replicas: 2,
	})); err != nil {
		t.Fatal(err)
	}
	d.runs("app", "app:1@sha256:1")

	d.declare("always", "app:1")
	d.apply(&api.ApplyRequest{})
	d.runs("app", "app:1@sha256:2")
	if _, err := d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{
		Stack: "s", Release: 1,
	})); err != nil {
		t.Fatal(err)
	}
	d.runs("app", "app:1@sha256:1")
}

func TestRestartLooksUpWhatMayHaveMoved(t *testing.T) {
	known := &api.ImageDigest{Digest: "sha256:1"}
	for _, c := range []struct {
		pull   string
		before *api.ImageDigest
		want   string
	}{
		{"always", known, "app:1@sha256:2"}, {"missing", known, "app:1@sha256:1"}, {"missing", nil, "app:1@sha256:2"},
	} {
		d := newDesk(t)
		d.tags["app:1"] = c.before
		d.declare(c.pull, "app:1", "other:1")
		d.stack.Services[1].Task.Pull = "missing"
		d.apply(&api.ApplyRequest{})
		d.tags["app:1"], d.tags["other:1"] = &api.ImageDigest{Digest: "sha256:2"}, known
		if _, err := d.RestartService(t.Context(), connect.NewRequest(&api.RestartServiceRequest{
			Service: "s/app",
		})); err != nil {
			t.Fatal(err)
		}
		d.runs("app", c.want)
		d.runs("other", "other:1")
	}
}

// A tag that could not be resolved gets its digest when the service's tasks are replaced anyway: nothing
// restarts only for that.
func TestATagWithoutADigestGetsOneWithTheNextChange(t *testing.T) {
	d := newDesk(t)
	d.declare("missing", "app:1")
	d.apply(&api.ApplyRequest{})
	if err := d.world.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("missing", "app:1")
	if r := d.apply(&api.ApplyRequest{}); r.Changed {
		t.Errorf("the same playbook changed %v", r.Changes)
	}
	d.declare("missing", "app:1")
	d.stack.Services[0].Task.Env = map[string]string{"A": "b"}
	d.apply(&api.ApplyRequest{})
	d.runs("app", "app:1@sha256:1")
}

// A release runs the images that its plan showed, even if their tags have changed since.
func TestAPlanKeepsItsImages(t *testing.T) {
	d := newDesk(t)
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("always", "app:1")
	r, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
	if err != nil {
		t.Fatal(err)
	}
	p := r.Msg.Plan
	if len(p.Images) != 1 || p.Images[0].Resolved != "app:1@sha256:1" {
		t.Errorf("the plan says %v", p.Images)
	}
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:2"}
	d.declare("always", "app:1")
	d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, PlanHash: p.Hash, Images: p.Images})
	d.runs("app", "app:1@sha256:1")
}

// A plan shows what services leave to an image, as far as a node has that image.
func TestAPlanShowsWhatAnImageDeclares(t *testing.T) {
	declares := func(change func(*api.ServiceSpec, *api.ImageDigest)) string {
		d := newDesk(t)
		d.declare("missing", "app:1")
		d.tags["app:1"] = &api.ImageDigest{
			Digest: "sha256:1", Volumes: []string{"/data", "/logs"},
			Health: &api.HealthCheck{Type: "cmd", Command: []string{"/bin/sh", "-c", "curl localhost"}},
		}
		change(d.stack.Services[0], d.tags["app:1"])
		r, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(r.Msg.Plan.Images[0].Declares, "\n")
	}
	const health = "app is ready once the image's health check succeeds: curl localhost"
	for name, c := range map[string]struct {
		change func(*api.ServiceSpec, *api.ImageDigest)
		want   string
	}{
		"all":     {func(*api.ServiceSpec, *api.ImageDigest) {}, health},
		"nothing": {func(_ *api.ServiceSpec, a *api.ImageDigest) { a.Health, a.Volumes = nil, nil }, ""},
		"no check wanted": {func(s *api.ServiceSpec, _ *api.ImageDigest) {
			s.Task.Health = &api.HealthCheck{Type: api.HealthNone}
		}, ""},
		"another image": {func(_ *api.ServiceSpec, a *api.ImageDigest) {
			a.Digest = "" // it isn't that of the registry, which nobody could ask
		}, ""},
	} {
		if got := declares(c.change); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// Without a registry or a node, a release is still committed, with a note on the image it uses.
func TestWhereNoRegistryAnswers(t *testing.T) {
	const away = "connection refused"
	for name, c := range map[string]struct {
		now        *api.ImageDigest
		want, note string
	}{
		"a node has it": {&api.ImageDigest{Digest: "sha256:9", Problem: away}, "app:1@sha256:9",
			"the image that node a has is used"},
		"nobody knows":         {&api.ImageDigest{Problem: away}, "app:1", "node a: connection refused"},
		"no node answers":      {nil, "app:1", "not connected"},
		"it is in no registry": {&api.ImageDigest{Local: true}, "app:1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.tags["app:1"] = c.now
			d.declare("missing", "app:1")
			r := d.apply(&api.ApplyRequest{})
			d.runs("app", c.want)
			if len(r.Images) != 1 || !strings.Contains(r.Images[0].Note, c.note) ||
				(c.note == "") != (r.Images[0].Note == "") {
				t.Errorf("images %v, want a note with %q", r.Images, c.note)
			}
		})
	}
}

// An image that ran without a digest would never be checked for patches.
func TestANewImageWaitsForItsBusyRegistry(t *testing.T) {
	for _, pull := range []string{"missing", "always"} {
		d := newDesk(t)
		d.tags["app:1"] = &api.ImageDigest{Problem: "429 Too Many Requests", Busy: true}
		d.declare(pull, "app:1")
		if err := d.refusal(); err == nil || !strings.HasSuffix(err.Error(), ": try again later") {
			t.Errorf("with pull = %q: %v", pull, err)
		}
	}
}

// Services with the same tag run the same image, even if they are added later. Images with a digest and those
// that are never pulled are not resolved.
func TestATagIsOneImageInAStack(t *testing.T) {
	d := newDesk(t)
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("missing", "app:1", "fixed:1@sha256:7")
	d.apply(&api.ApplyRequest{})
	d.runs("fixed", "fixed:1@sha256:7")
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:2"}
	d.declare("missing", "app:1", "own:1")
	d.stack.Services[1].Task.Pull = "never"
	d.stack.Services = append(d.stack.Services, &api.ServiceSpec{
		Name: "later", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{
			Runtime: "docker", Image: "app:1", Pull: "missing",
		},
	})
	d.apply(&api.ApplyRequest{})
	d.runs("app", "app:1@sha256:2")
	d.runs("later", "app:1@sha256:2")
	d.runs("own", "own:1")
}

func (d *desk) plan() *api.Plan {
	d.Helper()
	r, err := d.Plan(d.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
	if err != nil {
		d.Fatal(err)
	}
	return r.Msg.Plan
}

// One node asks the registry. Another one does only if the first fails, and its local build still takes precedence.
func TestOneNodeAsksTheRegistry(t *testing.T) {
	for name, c := range map[string]struct {
		nodes             map[string]*api.ImageDigest
		asked, want, note string
	}{
		"all is well":          {nil, "a", "app:1@sha256:1", ""},
		"a has no credentials": {map[string]*api.ImageDigest{"a": {Problem: "401"}}, "a b", "app:1@sha256:1", ""},
		"b has built it":       {map[string]*api.ImageDigest{"b": {Local: true}}, "a", "app:1", ""},
		"both fail": {map[string]*api.ImageDigest{"a": {Problem: "401"}, "b": {Problem: "bad helper"}},
			"a b", "app:1", "node a: 401; node b: bad helper"},
	} {
		d := newDesk(t)
		d.tags["app:1"], d.nodes = &api.ImageDigest{Digest: "sha256:1"}, c.nodes
		d.declare("missing", "app:1")
		d.stack.Services[0].DiscardsImageVolumes = true // so that only the tag is looked up
		got := d.plan().Images[0]
		if asked := strings.Join(d.asked, " "); asked != c.asked || got.Resolved != c.want ||
			!strings.Contains(got.Note, c.note) || c.note == "" && got.Note != "" {
			t.Errorf("%s: asked %q, got %v", name, asked, got)
		}
	}
}

// A plan names the image that a moved tag replaces. It can be run although services have different pull policies.
func TestAPlanShowsAMovedTag(t *testing.T) {
	d := newDesk(t)
	declare := func() {
		d.declare("always", "app:1", "kept:1")
		d.stack.Services[1].Task.Image, d.stack.Services[1].Task.Pull = "app:1", "missing"
	}
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	declare()
	d.apply(&api.ApplyRequest{})
	declare()
	if got := d.plan().Images[0]; got.Previous != "" {
		t.Errorf("before the tag moves: %v", got)
	}
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:2"}
	declare()
	p := d.plan()
	if got := p.Images[0]; got.Previous != "app:1@sha256:1" || got.Resolved != "app:1@sha256:2" {
		t.Errorf("after the tag has moved: %v", got)
	}
	declare()
	d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, PlanHash: p.Hash, BaseRelease: p.BaseRelease, Images: p.Images})
	d.runs("app", "app:1@sha256:2")
	d.runs("kept", "app:1@sha256:2")
}

// A plan says why it can't follow a tag, and running the plan keeps the image too.
func TestAPlanChecksKeptTags(t *testing.T) {
	d := newDesk(t)
	d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.declare("missing", "app:1")
	d.apply(&api.ApplyRequest{})
	for note, now := range map[string]*api.ImageDigest{
		"":                  {Digest: "sha256:1"},
		"has a local image": {Local: true},
		"cannot check":      {Problem: "connection refused"},
	} {
		d.tags["app:1"] = now
		d.declare("missing", "app:1")
		p := d.plan()
		if len(p.Changes) > 0 || (note == "") != (len(p.Images) == 0) ||
			note != "" && !strings.Contains(p.Images[0].Note, note) {
			t.Errorf("want a note with %q, got %v with the changes %v", note, p.Images, p.Changes)
		}
		d.declare("missing", "app:1")
		d.apply(&api.ApplyRequest{SpecHash: p.SpecHash, PlanHash: p.Hash, BaseRelease: p.BaseRelease, Images: p.Images})
		d.runs("app", "app:1@sha256:1")
	}
}

// With the pull policy "always", a run, a plan and a restart fail if the tag can't be resolved. Scaling still works.
func TestAlwaysFailsWithoutTheRegistry(t *testing.T) {
	for why, now := range map[string]*api.ImageDigest{
		"429 Too Many Requests": {Digest: "sha256:1", Problem: "429 Too Many Requests"}, "not connected": nil,
	} {
		d := newDesk(t)
		d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
		d.declare("always", "app:1")
		d.apply(&api.ApplyRequest{})
		d.tags["app:1"] = now
		bundle := &api.Bundle{Hash: "b"}
		d.declare("always", "app:1")
		_, run := d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: bundle}))
		d.declare("always", "app:1")
		_, plan := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: bundle}))
		_, restart := d.RestartService(t.Context(), connect.NewRequest(&api.RestartServiceRequest{Service: "s/app"}))
		for _, err := range []error{run, plan, restart} {
			if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), why) {
				t.Errorf("got %v, want an error with %q", err, why)
			}
		}
		scale := &api.ScaleServiceRequest{Service: "s/app", Replicas: 2}
		if r, err := d.ScaleService(t.Context(), connect.NewRequest(scale)); err != nil || r.Msg.Release != 2 {
			t.Errorf("scale: %v, %v", r, err)
		}
	}
}
