package dispatch

import (
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Placeholders are filled in for each task; the stored spec keeps them.
func TestEachTaskGetsItsOwnNames(t *testing.T) {
	slot, node, id := api.TaskPlaceholder("slot"), api.TaskPlaceholder("node"), api.TaskPlaceholder("id")
	zone, none := api.NodeLabelPlaceholder("zone"), api.NodeLabelPlaceholder("none")
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a", Name: "host-a", Labels: map[string]string{"zone": "w"}}); err != nil {
		t.Fatal(err)
	}
	kafka := &api.ServiceSpec{
		Name: "kafka", Mode: "replicated", Replicas: 2, Labels: map[string]string{"of": node},
		Task: &api.TaskSpec{
			Runtime: "docker", Image: "kafka:4", Hostname: "kafka-" + slot,
			Env:     map[string]string{"ID": slot, "TASK": id, "PLAIN": "$slot", "AT": slot + zone + none},
			Command: []string{"--id", slot},
			Mounts:  []*api.Mount{{Type: "volume", Source: "data-" + slot, Target: "/data"}},
			Configs: []*api.FileRef{{Name: "conf", Digest: "d"}},
		},
	}
	perNode := &api.ServiceSpec{Name: "agent", Mode: "global", Task: &api.TaskSpec{
		Runtime: "docker", Image: "agent:1", Hostname: slot + "." + api.TaskPlaceholder("service"),
	}}
	content := []byte(slot + " of " + api.TaskPlaceholder("stack"))
	stack := &api.StackSpec{
		Name: "s", Services: []*api.ServiceSpec{kafka, perNode},
		Volumes: []*api.VolumeSpec{{Name: "data-" + slot, OnRemove: "keep"}},
		Configs: []*api.ConfigSpec{{Name: "conf", Digest: "d", Content: content}},
	}
	if _, err := w.Apply(stack, "run"); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	v := w.State.View()
	before := proto.CloneOf(v.Service("s/kafka"))
	got := map[string][]string{}
	for _, as := range assigned(v, nil).Tasks {
		texts := []string{as.Spec.Hostname}
		if as.Service == "kafka" {
			texts = append(texts, as.Spec.Env["ID"], as.Spec.Env["TASK"], as.Spec.Env["PLAIN"], as.Spec.Env["AT"],
				as.Spec.Command[1], as.Labels["of"],
				as.Spec.Mounts[0].Source, as.Volumes[0].Name, string(as.Files[0].Content))
		}
		got[as.TaskId] = texts
	}
	want := map[string][]string{
		"s/kafka.1#1":      {"kafka-1", "1", "s/kafka.1#1", "$slot", "1w", "1", "host-a", "data-1", "data-1", "1 of s"},
		"s/kafka.2#1":      {"kafka-2", "2", "s/kafka.2#1", "$slot", "2w", "2", "host-a", "data-2", "data-2", "2 of s"},
		"s/agent.host-a#1": {"host-a.agent"},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if !proto.Equal(before, v.Service("s/kafka")) {
		t.Error("the engine's own row was changed")
	}
}

// Agents know no codes: the status that the engine gave a lost task reaches its agent as text.
func TestStatusesAreWorded(t *testing.T) {
	lost := &api.Task{Id: "s/web.1#1", Status: &api.TaskStatus{
		State: api.TaskState_TASK_STATE_LOST, MessagePhrase: phrase.NodeRemoved,
	}}
	got := briefAssignment(lost).Status
	if got.Message != phrase.Text(phrase.NodeRemoved) || got.MessagePhrase != nil {
		t.Errorf("the agent gets %v", got)
	}
}

// The values of secrets are only in the assignment: in env, in configs and, if the service wants them, in files.
func TestSecretsInTexts(t *testing.T) {
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a", Name: "host-a"}); err != nil {
		t.Fatal(err)
	}
	pw, url, token := api.SecretPlaceholder("pw", false), api.SecretPlaceholder("pw", true),
		api.SecretPlaceholder("token", false)
	svc := &api.ServiceSpec{Name: "web", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{
		Runtime: "docker", Image: "web:1",
		Env: map[string]string{
			"PLAIN": "p", "PW": pw, "DB": "postgres://" + api.TaskPlaceholder("slot") + ":" + url + "@db",
		},
		Secrets: []*api.FileRef{
			{Name: "pw", Digest: "d", ValueOnly: true}, {Name: "token", Path: "/token", Digest: "d"},
		},
		Configs: []*api.FileRef{{Name: "conf", Digest: "d"}},
	}}
	stack := &api.StackSpec{
		Name: "s", Services: []*api.ServiceSpec{svc}, Secrets: []*api.SecretSpec{{Name: "pw"}, {Name: "token"}},
		Configs: []*api.ConfigSpec{{Name: "conf", Digest: "d", Content: []byte("token = " + token)}},
	}
	var values []*api.SecretValue
	for _, name := range []string{"pw", "token"} {
		values = append(values, &api.SecretValue{Stack: "s", Name: name, Digest: "d", Sealed: []byte(name)})
	}
	if _, err := w.ApplySource(simulate.Source{Spec: stack, Secrets: values}, "run"); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(time.Minute); err != nil {
		t.Fatal(err)
	}
	v := w.State.View()
	open := func(name string, sealed []byte) ([]byte, error) { return append(sealed, " of "+name+"\n"...), nil }
	as := assigned(v, open).Tasks[0]
	env := map[string]string{"PLAIN": "p", "PW": "pw of s/pw", "DB": "postgres://1:pw%20of%20s%2Fpw@db"}
	if d := cmp.Diff(env, as.Spec.Env); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"DB", "PW"}, as.SecretEnv); d != "" {
		t.Error(d)
	}
	files := map[string]string{}
	for _, f := range as.Files {
		files[f.Name] = string(f.Content)
	}
	want := map[string]string{"conf": "token = token of s/token", "token": "token of s/token\n"}
	if d := cmp.Diff(want, files); d != "" {
		t.Error(d)
	}
	if got := v.Version("s/web", as.Version).Task.Env["PW"]; got != pw {
		t.Errorf("the log has %q", got)
	}
}

// assigned returns the first assignments of node a.
func assigned(v state.View, open Opener) *api.Assignments {
	known := sentTasks{}
	return known.update(builder{v, open, slog.New(slog.DiscardHandler)}, "a", known.withCurrentIDs(v, "a"))
}

// A follower of logs may see a new task before the dispatcher's next round does.
func TestALogRequestFollowsItsAssignment(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{
		{Name: "web", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"}},
	}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Second))
	s := &session{node: "a"}
	d := &Dispatcher{Store: nothing{state: w.State}, sessions: map[string]*session{"a": s}}
	request := &api.EngineMessage{Kind: &api.EngineMessage_Logs{Logs: &api.LogRequest{TaskIds: []string{"s/web.1#1"}}}}
	d.queue("a", request)
	known := &delivered{tasks: sentTasks{}}
	sent := d.messages(s, known)
	require.Contains(t, known.tasks, "s/web.1#1")
	require.Same(t, request, sent[1])
}

// A task of the previous version may start during a rollout, whose release no longer declares what that task uses.
func TestOldVersionKeepsItsDeclarations(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	web := func(replicas int32, task *api.TaskSpec) []*api.ServiceSpec {
		return []*api.ServiceSpec{{Name: "web", Mode: api.ModeReplicated, Replicas: replicas, Task: task}}
	}
	data := "data-" + api.TaskPlaceholder("slot")
	_, err := w.ApplySource(simulate.Source{
		Spec: &api.StackSpec{
			Name: "s",
			Services: web(1, &api.TaskSpec{
				Runtime: api.RuntimeDocker, Image: "v1", Networks: []string{"own", "lan"},
				Mounts:  []*api.Mount{{Type: api.MountVolume, Source: data, Target: "/data"}},
				Configs: []*api.FileRef{{Name: "conf", Digest: "d"}},
				Secrets: []*api.FileRef{{Name: "pw", Digest: "d"}},
			}),
			Volumes:  []*api.VolumeSpec{{Name: data}},
			Networks: []*api.NetworkSpec{{Name: "own"}, {Name: "lan", External: true}},
			Configs:  []*api.ConfigSpec{{Name: "conf", Digest: "d"}},
			Secrets:  []*api.SecretSpec{{Name: "pw"}},
		},
		Secrets: []*api.SecretValue{{Stack: "s", Name: "pw", Digest: "d", Sealed: []byte("pw")}},
	}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))

	w.Hold("s", api.TaskState_TASK_STATE_STARTING)
	bare := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v2"}
	_, err = w.Apply(&api.StackSpec{Name: "s", Services: web(2, bare)}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Second))

	v, open := w.State.View(), func(_ string, sealed []byte) ([]byte, error) { return sealed, nil }
	as := builder{v, open, slog.New(slog.DiscardHandler)}.fullAssignment(v.Task("s/web.2#1"))
	require.Equal(t, "v1", as.Spec.Image)
	var got []string
	for _, vol := range as.Volumes {
		got = append(got, vol.Name)
	}
	for _, n := range as.Networks {
		got = append(got, n.Spec.Name)
	}
	for _, f := range as.Files {
		got = append(got, f.Name)
	}
	require.Equal(t, []string{"data-2", "own", "lan", "conf", "pw"}, got)
}

func TestATaskLearnsWhichOfItsFoldersHaveFilesElsewhere(t *testing.T) {
	w := newFed(t, "a")
	facts := &api.NodeFacts{FilledFolders: []uint64{api.FolderHash("s//srv/geo")}}
	require.NoError(t, w.NodeUp(&api.Node{Id: "b", Name: "n2", Facts: facts}))
	for stack, want := range map[string]int{"s": 1, "other": 0} {
		web := service("web", "x", "a")
		for _, source := range []string{"/srv/geo/", "/srv/empty"} {
			mount := &api.Mount{Type: api.MountBind, Source: source, Target: source, ReadOnly: true, Create: true}
			web.Task.Mounts = append(web.Task.Mounts, mount)
		}
		w.deploy(stack, web)
		w.settle()
		v := w.State.View()
		folders := Assignment(v, nil, v.Task(stack+"/web.1#1")).FilledFolders
		require.Len(t, folders, want)
		for _, folder := range folders {
			require.Equal(t, "/srv/geo on n2", folder.Path+" on "+folder.Node)
			require.False(t, folder.TaskMoves)
		}
	}
	v := w.State.View()
	successor := &api.Task{SlotId: "s/web.1", Attempt: 2, NodeId: "a"}
	require.False(t, comesFromAnotherNode(v, successor))
	successor.NodeId = "b"
	require.True(t, comesFromAnotherNode(v, successor))
}
