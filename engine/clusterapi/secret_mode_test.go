package clusterapi_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/seal"
)

// bundles is an evaluator with a stack for each hash of a bundle.
type bundles map[string]*api.StackSpec

func (all bundles) Evaluate(_ context.Context, b *api.Bundle, _ string) (*api.StackSpec, []string, error) {
	return proto.CloneOf(all[b.Hash]), nil, nil
}

// withSecret returns a stack whose service has a secret. Mode 0 stands for a playbook that gives it none.
func withSecret(command string, mode uint32) *api.StackSpec {
	ref := &api.FileRef{Name: "pw", Path: "/run/secrets/pw", Mode: mode}
	if mode == 0 {
		ref.Mode, ref.DefaultMode = 0o444, true
	}
	return &api.StackSpec{
		Name: "s", Secrets: []*api.SecretSpec{{Name: "pw", Generate: 8}},
		Services: []*api.ServiceSpec{{Name: "app", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{
			Runtime: "docker", Image: "app:1", Pull: "never", Command: []string{command}, Secrets: []*api.FileRef{ref},
		}}},
	}
}

// Earlier versions of orch stored mode 0400 both for a secret that declares it and for one without a mode.
func TestTheFormerModeOfSecrets(t *testing.T) {
	scaled := withSecret("a", 0)
	scaled.Services[0].Replicas = 2
	moved, job := withSecret("a", 0), withSecret("b", 0)
	moved.Services[0].Task.Secrets[0].Path = "/pw"
	job.Services[0].Mode, job.Services[0].Job = api.ModeJob, &api.JobPolicy{OnDemand: true, Completions: 1}
	withAnother := func(mode uint32) *api.StackSpec { // the new file comes first
		s := withSecret("a", mode)
		task := s.Services[0].Task
		s.Secrets = append(s.Secrets, &api.SecretSpec{Name: "key", Generate: 8})
		task.Secrets = append(task.Secrets, &api.FileRef{Name: "key", Path: "/key", Mode: 0o444, DefaultMode: true})
		return s
	}
	for _, c := range []struct {
		name           string
		first          uint32         // the mode in the playbook that was deployed before the upgrade
		next           *api.StackSpec // nil: the same playbook
		stored         uint32         // 0: 0400
		stopped        bool
		want           uint32
		replaced, note bool
	}{
		{name: "unchanged", want: 0o400, note: true},
		{name: "unchanged, with a mode", first: 0o400, want: 0o400},
		{name: "scaled", next: scaled, want: 0o400, note: true},
		{name: "updated", next: withSecret("b", 0), want: 0o400, replaced: true, note: true},
		{name: "moved", next: moved, want: 0o400, replaced: true, note: true},
		{name: "a job", next: job, want: 0o400, replaced: true, note: true},
		{name: "a file is added", next: withAnother(0), want: 0o400, replaced: true, note: true},
		{name: "a file is added beside a mode", first: 0o400, next: withAnother(0o400), want: 0o444, replaced: true},
		{name: "deployed with 0444", stored: 0o444, next: withAnother(0), want: 0o444, replaced: true},
		{name: "updated, with a mode", first: 0o400, next: withSecret("b", 0o400), want: 0o400, replaced: true},
		{name: "0444 is added", next: withSecret("a", 0o444), want: 0o444, replaced: true},
		{name: "0400 is added", next: withSecret("a", 0o400), want: 0o400},
		{name: "0400 is removed", first: 0o400, next: withSecret("a", 0), want: 0o444, replaced: true},
		{name: "stopped", stopped: true, want: 0o400, note: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, all := newDesk(t), bundles{"first": withSecret("a", cmp.Or(c.stored, 0o400)), "next": c.next}
			d.Evaluator, d.Key = all, seal.NewKey()
			run := func(hash string) *api.ApplyResponse {
				t.Helper()
				r, err := d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: hash}}))
				if err != nil {
					t.Fatal(err)
				}
				return r.Msg
			}
			run("first")
			version := d.View().Service("s/app").Version
			if c.stopped {
				stop := &api.SetStackRequest{Name: "s", Action: "stop"}
				if _, err := d.SetStack(t.Context(), connect.NewRequest(stop)); err != nil {
					t.Fatal(err)
				}
			}
			all["first"] = withSecret("a", c.first) // the upgrade
			hash := "next"
			if c.next == nil {
				hash = "first"
			}
			r := run(hash)
			svc := d.View().Service("s/app")
			f, replaced := svc.Spec.Task.Secrets[0], svc.Version != version
			if f.Mode != c.want || f.DefaultMode || replaced != c.replaced {
				t.Errorf("version %s became %s, with %v", version, svc.Version, f)
			}
			if slices.ContainsFunc(r.Warnings, func(w string) bool { return strings.Contains(w, "0o400") }) != c.note {
				t.Errorf("warnings: %q", r.Warnings)
			}
			if again := run(hash); again.Changed {
				t.Errorf("the same playbook changed %v", again.Changes)
			}
		})
	}
}

func TestAPlanWithTheFormerModeOfSecrets(t *testing.T) {
	d, all := newDesk(t), bundles{"b": withSecret("a", 0o400)}
	d.Evaluator, d.Key = all, seal.NewKey()
	bundle := &api.Bundle{Hash: "b"}
	apply := func(r *api.ApplyRequest) {
		t.Helper()
		if _, err := d.Apply(t.Context(), connect.NewRequest(r)); err != nil {
			t.Fatal(err)
		}
	}
	apply(&api.ApplyRequest{Bundle: bundle})
	all["b"] = withSecret("b", 0o400)
	r, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: bundle}))
	if err != nil {
		t.Fatal(err)
	}
	all["b"] = withSecret("b", 0) // the upgrade
	p := r.Msg.Plan
	apply(&api.ApplyRequest{Bundle: bundle, SpecHash: p.SpecHash, PlanHash: p.Hash, BaseRelease: p.BaseRelease})
	if st := d.View().Stack("s"); st.Release != 2 {
		t.Errorf("the stack is at release %d, want 2", st.Release)
	}
}

func TestADefaultModeIsNoReasonToResolveATag(t *testing.T) {
	for _, stored := range []uint32{0, 0o400} {
		d := newDesk(t)
		d.Key = seal.NewKey()
		deploy := func(mode uint32) *api.ApplyResponse {
			d.stack = withSecret("a", mode)
			d.stack.Services[0].Task.Pull = "missing"
			return d.apply(&api.ApplyRequest{})
		}
		deploy(stored) // no node can resolve the tag
		d.tags["app:1"] = &api.ImageDigest{Digest: "sha256:1"}
		if r := deploy(0); r.Changed {
			t.Errorf("mode %#o: the same playbook changed %v", stored, r.Changes)
		}
	}
}

// In a plan of 0.2.0, an unchanged service with a default mode gets a digest. In a newer plan it doesn't. Both apply.
func TestAPlanThatResolvesATagForADefaultMode(t *testing.T) {
	const tag, resolved = "app:1", "app:1@sha256:1"
	stack := func(image, command string, mode uint32) *api.StackSpec {
		s := withSecret("a", mode)
		s.Services[0].Task.Image, s.Services[0].Task.Pull = image, "missing"
		for name, command := range map[string]string{"edited": command, "same": "a"} {
			s.Services = append(s.Services, &api.ServiceSpec{Name: name, Mode: "replicated", Replicas: 1,
				Task: &api.TaskSpec{Runtime: "docker", Image: tag, Pull: "missing", Command: []string{command}}})
		}
		return s
	}
	for _, planned := range []string{tag, resolved} {
		for _, stored := range []uint32{0, 0o400} {
			d, all := newDesk(t), bundles{"b": stack(tag, "a", stored)}
			d.Evaluator, d.Key = all, seal.NewKey()
			d.apply(&api.ApplyRequest{}) // no node can resolve the tag
			d.tags[tag] = &api.ImageDigest{Digest: "sha256:1"}
			all["b"] = stack(planned, "b", 0)
			p := d.plan()

			all["b"] = stack(tag, "b", 0)
			d.tags[tag] = &api.ImageDigest{Digest: "sha256:2"}
			req := &api.ApplyRequest{
				Bundle: &api.Bundle{Hash: "b"}, SpecHash: "other", BaseRelease: p.BaseRelease, Images: p.Images,
			}
			_, err := d.Apply(t.Context(), connect.NewRequest(req))
			require.ErrorContains(t, err, "the plan is stale")
			req.SpecHash, req.PlanHash = p.SpecHash, p.Hash
			d.apply(req)
			d.runs("app", planned)
			d.runs("edited", resolved)
			d.runs("same", tag)
		}
	}
}
