package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// history is a state with a stack that gets one release after another.
type history struct {
	*testing.T
	*state.State
	index uint64
	set   uint32
}

func (h *history) apply(c *api.Command) {
	h.Helper()
	h.index++
	c.Time, c.Version = &timestamppb.Timestamp{Seconds: int64(h.index)}, h.set
	if r := h.Apply(h.index, c); r.Err != nil {
		h.Fatal(r.Err)
	}
}

// release applies a release with these secrets, and generates those without a value.
func (h *history) release(secrets ...string) {
	h.Helper()
	stack, p := &api.StackSpec{Name: "app"}, &api.PutRelease{BaseRelease: h.View().Stack("app").GetRelease()}
	task := &api.TaskSpec{Image: fmt.Sprint(p.BaseRelease)}
	for _, name := range secrets {
		stack.Secrets = append(stack.Secrets, &api.SecretSpec{Name: name, Digest: "d"})
		task.Secrets = append(task.Secrets, &api.FileRef{Name: name, Digest: "d"})
		if h.View().CurrentSecret("app", name) == nil && h.View().CurrentSecret("", name) == nil {
			p.Secrets = append(p.Secrets, &api.SecretValue{Stack: "app", Name: name, Digest: "d", Sealed: []byte{1}})
		}
	}
	stack.Services = []*api.ServiceSpec{{Name: "web", Mode: "replicated", Task: task}}
	p.Release, p.Versions = &api.Release{Stack: "app", Spec: stack}, map[string]string{"web": task.Image}
	h.apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: p}})
}

func (h *history) secrets() (ids []string) {
	for _, s := range h.View().Secrets() {
		ids = append(ids, state.SecretID(s.Stack, s.Name))
	}
	return ids
}

// A stack's secret is deleted with the last release that refers to it; secrets that operators
// created stay.
func TestForgottenSecrets(t *testing.T) {
	all, kept := []string{"/made", "app/always", "app/once"}, []string{"/made", "app/always"}
	for set, last := range map[uint32][]string{4: all, 5: kept} {
		h := &history{T: t, State: state.New(), set: set}
		made := &api.SecretValue{Name: "made", Digest: "d", Sealed: []byte{1}}
		h.apply(&api.Command{Kind: &api.Command_PutSecret{PutSecret: made}})
		h.release("always", "once")
		for range 9 {
			h.release("always")
		}
		if got := h.secrets(); !slices.Equal(got, all) {
			t.Errorf("set %d: a rollback to release 1 lacks its secret: %v", set, got)
		}
		// What runs is of release 1 until the stack starts with another one.
		h.apply(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "app", Action: "stop"}}})
		h.release("always")
		h.release("always")
		if got := h.secrets(); !slices.Equal(got, last) {
			t.Errorf("set %d: got %v, want %v", set, got, last)
		}
		h.apply(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "app", Action: "remove"}}})
		h.apply(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
			DeleteServices: []string{"app/web"}, DeleteStacks: []string{"app"}}}})
		if got := h.secrets(); !slices.Equal(got, all[:1]) {
			t.Errorf("set %d: a removed stack leaves %v", set, got)
		}
	}
}

// An earlier value of a secret of the cluster is deleted once no stack refers to it, and no release that was
// evaluated before can.
func TestRetiredSecrets(t *testing.T) {
	h := &history{T: t, State: state.New(), set: 5}
	put := func(digest string) {
		value := &api.SecretValue{Name: "made", Digest: digest, Sealed: []byte{1}}
		h.apply(&api.Command{Kind: &api.Command_PutSecret{PutSecret: value}})
	}
	want := func(want ...string) {
		t.Helper()
		var got []string
		for _, s := range h.View().SecretValues("", "made") {
			got = append(got, s.Digest)
		}
		if !slices.Equal(got, want) {
			t.Errorf("the values are %q, want %q", got, want)
		}
	}
	put("d")
	h.release("made") // refers to "d"
	put("e")
	put("f")
	h.release("made")
	want("d", "e", "f")
	h.index += 3601
	h.release("made")
	want("d", "f")
	if s := h.View().CurrentSecret("", "made"); s.Digest != "f" {
		t.Errorf("%q is current", s.Digest)
	}
}

// Engines that don't know the values of secrets in env, or how a rotation is rolled back, must not get such releases.
func TestCommandSetOfSecrets(t *testing.T) {
	spec := func(ref *api.FileRef) *api.Release {
		task := &api.TaskSpec{Secrets: []*api.FileRef{ref}}
		return &api.Release{Spec: &api.StackSpec{Services: []*api.ServiceSpec{{Task: task}}}}
	}
	file, value := spec(&api.FileRef{Name: "pw"}), spec(&api.FileRef{Name: "pw", ValueOnly: true})
	command := spec(&api.FileRef{Name: "pw"})
	command.Spec.Services[0].Task.Entrypoint = []string{"app", api.SecretPlaceholder("pw", false)}
	for _, c := range []struct {
		put  *api.PutRelease
		want uint32
	}{
		{&api.PutRelease{Release: file, Secrets: []*api.SecretValue{{Name: "pw"}}}, 3},
		{&api.PutRelease{Release: value}, 5},
		{&api.PutRelease{Release: command}, 11},
		{&api.PutRelease{Release: file, Secrets: []*api.SecretValue{{Name: "pw", Replaces: "d"}}}, 5},
	} {
		if got := state.RequiredSet(&api.Command{Kind: &api.Command_PutRelease{PutRelease: c.put}}); got != c.want {
			t.Errorf("%v is of set %d, want %d", c.put, got, c.want)
		}
	}
}

// Releases that supersede each other rotate a secret away from A, and the last one is rolled back.
func TestRollbackOfRepeatedSecretValues(t *testing.T) {
	for _, c := range []struct {
		set          uint32
		values, want string
	}{{14, "B C", "A"}, {14, "B A", "A"}, {14, "B C B", "A"}, {14, "B C D C", "A"}, {13, "B C B", "B"}} {
		h := &history{T: t, State: state.New(), set: c.set}
		current := func() string { return h.View().CurrentSecret("app", "pw").GetDigest() }
		rotate := func(digest string) {
			h.declare(
				fmt.Sprintf(`secrets {name: "pw" digest: %q} services {name: "web" task {image: "%d"}}`,
					digest, h.index),
				&api.SecretValue{Stack: "app", Name: "pw", Digest: digest, Sealed: []byte{1}, Replaces: current()})
		}
		rotate("A")
		h.applyText(`changes {releases {stack: "app" number: 1 outcome: "succeeded"}}`)
		for _, digest := range strings.Fields(c.values) {
			rotate(digest)
		}
		h.applyText(`changes {releases {stack: "app" number: %d phase: "rollback"}}`, h.View().Stack("app").Release)
		require.Equal(t, c.want, current(), "%s in set %d", c.values, c.set)
	}
}

// A stack's secret doesn't keep the cluster's secret of the same name from being removed.
func TestRemovingASecretWithANamesake(t *testing.T) {
	for _, c := range []struct {
		set     uint32
		uses    string
		refused bool
	}{{14, "stack", false}, {14, "cluster", true}, {13, "stack", true}} {
		h := &history{T: t, State: state.New(), set: c.set}
		h.applyText(`put_secret {name: "pw" digest: "cluster" sealed: "x"}`)
		h.declare(`services {name: "web" task {secrets {name: "pw" digest: "` + c.uses + `"}}}`)
		h.applyText(`put_secret {stack: "app" name: "pw" digest: "stack" sealed: "x"}`)
		remove := parse(t, &api.Command{}, fmt.Sprintf(`version: %d remove_secret {id: "/pw"}`, c.set))
		require.Equal(t, c.refused, h.Apply(h.index+1, remove).Err != nil, "%+v", c)
	}
}

// No service has the secret yet, because its release is queued, or its rollout waits for its turn.
func TestRemovingASecretThatAReleaseNeeds(t *testing.T) {
	const (
		declared = `secrets {name: "pw" external: true digest: "d"} `
		inTask   = `services {name: "web" task {secrets {name: "pw" digest: "d"}}}`
	)
	for _, c := range []struct {
		set                 uint32
		policy, stack, then string
		refused             bool
	}{
		{14, "queue", declared + inTask, "", true},
		{14, "queue", declared + `notify {name: "pw"}`, "", true},
		{14, "", declared + inTask, "", true},
		{14, "", declared + inTask, `changes {releases {stack: "app" number: 3 outcome: "paused"}}`, true},
		{14, "", declared + inTask, `changes {releases {stack: "app" number: 3 phase: "rollback"}}`, false},
		{14, "queue", declared + inTask, `set_stack {name: "app" action: "remove"}`, false},
		{14, "queue", declared, "", false},
		{14, "queue", `secrets {name: "pw"} ` + inTask, "", false},
		{13, "queue", declared + inTask, "", false},
	} {
		h := &history{T: t, State: state.New(), set: c.set}
		h.applyText(`put_secret {name: "pw" digest: "d" sealed: "x"}`)
		for _, image := range []string{"v1", "v2"} {
			h.declare(fmt.Sprintf(`services {name: "web" task {image: %q} update {supersede: %q}}`, image, c.policy))
		}
		h.declare(c.stack)
		if c.then != "" {
			h.applyText("%s", c.then)
		}
		remove := parse(t, &api.Command{}, fmt.Sprintf(`version: %d remove_secret {id: "/pw"}`, c.set))
		require.Equal(t, c.refused, h.Apply(h.index+1, remove).Err != nil, "%+v", c)
	}
}

// Release 2 takes the secret from web. If it is rolled back, web needs the secret again.
func TestRemovingASecretThatARollbackNeeds(t *testing.T) {
	const (
		inTask   = `task {secrets {name: "pw" digest: "d"}}`
		inRoute  = `task {} routes {auth: "pw" digests {key: "pw" value: "d"}}`
		namesake = `task {secrets {name: "pw" digest: "the stack's"}}`
	)
	for name, c := range map[string]struct {
		set             uint32
		stable, release string
		refused         bool
	}{
		"in progress":          {14, inTask, `phase: "forward"`, true},
		"paused":               {14, inTask, `outcome: "paused"`, true},
		"about to go back":     {14, inTask, `phase: "rollback"`, true},
		"for a route":          {14, inRoute, `phase: "forward"`, true},
		"succeeded":            {14, inTask, `outcome: "succeeded"`, false},
		"failed for good":      {14, inTask, `outcome: "failed"`, false},
		"the stack's own":      {14, namesake, `phase: "forward"`, false},
		"an older log's entry": {13, inTask, `phase: "forward"`, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{T: t, State: state.New(), set: c.set}
			h.applyText(`put_secret {name: "pw" digest: "d" sealed: "x"}`)
			h.declare(`services {name: "web" mode: "job" job {} ` + c.stable + `}`) // a job changes without a rollout
			h.applyText(`changes {releases {stack: "app" number: 1 outcome: "succeeded"}}`)
			h.declare(`services {name: "web" mode: "job" job {} task {image: "v2"}}`)
			h.applyText(`changes {releases {stack: "app" number: 2 %s}}`, c.release)

			remove := parse(t, &api.Command{}, fmt.Sprintf(`version: %d remove_secret {id: "/pw"}`, c.set))
			err := h.Apply(h.index+1, remove).Err
			if c.refused {
				require.ErrorContains(t, err, `if release 2 is rolled back`)
			} else {
				require.NoError(t, err)
			}
		})
	}
}
