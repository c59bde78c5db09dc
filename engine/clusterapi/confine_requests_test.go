package clusterapi_test

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/grants"
)

const privateImage = "r.test:5000/app:1"

// pulling returns a stack with one service, whose image a registry has.
func (d *desk) pulling(stack, image string) *api.StackSpec {
	d.tags[image] = &api.ImageDigest{Digest: "sha256:1"}
	svc := container("web")
	svc.Task.Image, svc.Task.Pull = image, api.PullAlways
	return stackOf(stack, svc)
}

func planRequest() *connect.Request[api.PlanRequest] {
	return connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "s"}})
}

func TestATeamNeedsAGrantOrALoginForARegistry(t *testing.T) {
	d := newConfinedDesk(t)
	require.NoError(t, d.deploy(d.pulling("s", "ghcr.io/team/app:1")))
	s, withJob := d.pulling("s", privateImage), d.pulling("s2", privateImage)
	withJob.Services[0].Mode, withJob.Services[0].Job = api.ModeJob, &api.JobPolicy{OnDemand: true, Completions: 1}
	build := func() error { return errorOf(d.FindImages(d.ci, connect.NewRequest(&api.FindImagesRequest{Spec: s}))) }
	d.asked = nil
	for name, err := range map[string]error{
		"job":   d.deploy(withJob),
		"run":   d.deploy(s),
		"plan":  errorOf(d.Plan(d.ci, planRequest())),
		"build": build(),
		"update": errorOf(d.UpdateService(d.ci, connect.NewRequest(&api.UpdateServiceRequest{
			Service: "s/web", Fields: []*api.FieldChange{{Path: "task.image", New: `"` + privateImage + `"`}},
		}))),
	} {
		require.ErrorContains(t, err, "`orch operator allow ci registry:r.test:5000`", name)
	}
	require.Empty(t, d.asked)

	d.login("r.test:5000", "s", "hunter2")
	wantDenied(t, d.deploy(withJob), "the login is for another stack")
	require.NoError(t, build())
	require.NoError(t, errorOf(d.Plan(d.caller("viewer", api.RoleView), planRequest())))
	require.Empty(t, d.asked)
	require.NoError(t, d.deploy(s))

	d.allow(&api.Allowance{Grants: []string{"registry:other.test"}})
	require.NoError(t, d.deploy(d.pulling("s3", "other.test/app:1")))
}

// No grant would help, so the refusal must not advise the one for the name's host.
func TestAnotherStacksImageIsRefusedBeforeItsRegistry(t *testing.T) {
	d, id := newConfinedDesk(t), strings.Repeat("ab", 32)
	theirs := &api.Image{Stack: "other", Id: "sha256:" + id, Platform: amd64}
	d.commit(&api.Command{Kind: &api.Command_PutImage{PutImage: theirs}})
	const want = `names an image of stack "other"`
	require.ErrorContains(t, d.deploy(d.pulling("s", "localhost/orch/image:"+id)), want)
	require.ErrorContains(t, errorOf(d.Plan(d.ci, planRequest())), want)
}

func TestAnInheritedRegistryIsRevokedOnceItIsRecorded(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	d.must(d.pulling("s", privateImage))
	revoke := connect.NewRequest(&api.ChangeAllowanceRequest{Holder: "ci", Revoke: []string{"registry:r.test:5000"}})
	require.NoError(t, d.deploy(d.pulling("s2", privateImage)))
	require.ErrorContains(t, errorOf(d.ChangeAllowance(t.Context(), revoke)), "until all engines are upgraded")
	commands, _ := grants.Upgrade{}.Next(d.View(), time.Time{})
	d.commit(commands[0])
	require.NoError(t, d.deploy(d.pulling("s3", privateImage)))
	require.NoError(t, errorOf(d.ChangeAllowance(t.Context(), revoke)))
	wantDenied(t, d.deploy(d.pulling("s", privateImage)))
}

func TestAViewersPlanOnlyContactsKnownRegistries(t *testing.T) {
	d := newDesk(t)
	viewer := d.caller("viewer", api.RoleView)
	plan := func(image, pull string) *api.ResolvedImage {
		d.stack, d.asked = d.pulling("s", image), nil
		d.stack.Services[0].Task.Pull = pull
		r, err := d.Plan(viewer, planRequest())
		require.NoError(t, err)
		return r.Msg.Plan.Images[0]
	}
	require.Equal(t, "quay.io/a/b:1@sha256:1", plan("quay.io/a/b:1", api.PullAlways).Resolved)
	require.Contains(t, plan(privateImage, api.PullAlways).Note, "no stack uses its registry yet")
	require.Empty(t, d.asked)

	local := d.pulling("s", privateImage+"@sha256:0")
	local.Services[0].Task.Pull = api.PullNever
	d.must(local)
	require.Contains(t, plan(privateImage, api.PullMissing).Note, "cannot check whether the tag has moved (no stack")
	require.Empty(t, d.asked)

	d.must(d.pulling("other", "r.test:5000/other:1"))
	require.Equal(t, privateImage+"@sha256:1", plan(privateImage, api.PullAlways).Resolved)
}

func TestAPlanChecksTheGrantOfNotify(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	declare := func(stack, address string) *connect.Request[api.PlanRequest] {
		d.stack = stackOf(stack, container("web"))
		d.stack.Secrets = []*api.SecretSpec{{Name: "chat", Source: &api.SecretSource{Env: "CHAT"}}}
		d.stack.Notify = []*api.NotifySpec{{Name: "chat", Origin: "s.star:3:1"}}
		r := planRequest()
		r.Msg.Secrets = []*api.GivenSecret{{Name: "chat", Value: []byte(address)}}
		return r
	}
	const address, advice = "https://chat.test/team/token\n", "`orch operator allow ci url:https://chat.test`"
	deploy := func() error {
		m := declare("s", address).Msg
		return errorOf(d.Apply(d.ci, connect.NewRequest(&api.ApplyRequest{Bundle: m.Bundle, Secrets: m.Secrets})))
	}
	for _, err := range []error{errorOf(d.Plan(d.ci, declare("s", address))), deploy()} {
		require.ErrorContains(t, err, `s.star:3:1: notify() with secret "chat" is not allowed`)
		require.ErrorContains(t, err, advice)
		require.NotContains(t, err.Error(), "token")
	}
	viewer := d.caller("viewer", api.RoleView)
	require.NoError(t, errorOf(d.Plan(viewer, declare("other", address))), "a blind plan opens no secret")
	require.NoError(t, errorOf(d.Plan(t.Context(), declare("s", address))), "an admin needs no grant")
	d.allow(&api.Allowance{Grants: []string{"url:https://chat.test/team"}})
	require.NoError(t, deploy())

	d.allow(&api.Allowance{})
	unchanged, err := d.Plan(d.ci, declare("s", address))
	require.NoError(t, err)
	require.Empty(t, unchanged.Msg.Plan.Changes)
	require.Len(t, unchanged.Msg.Plan.Warnings, 1)
	require.Contains(t, unchanged.Msg.Plan.Warnings[0], advice)
	require.ErrorContains(t, errorOf(d.Plan(d.ci, declare("s", "https://chat.test/new"))), advice)
}
