package spec_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestCheckBuild(t *testing.T) {
	type secrets = []*api.BuildSecret
	for _, c := range []struct {
		build *api.BuildSpec
		want  string // "": it is valid
	}{
		{&api.BuildSpec{Context: "../..", Dockerfile: "../Dockerfile", Target: "prod"}, ""},
		{&api.BuildSpec{Image: "app:dev", Platforms: []string{"linux/amd64", "linux/arm64"}}, ""},
		{&api.BuildSpec{Context: "../vendor/a/web", Dockerfile: "../Dockerfile", Within: "../vendor/a"}, ""},
		{&api.BuildSpec{}, "exactly one"},
		{&api.BuildSpec{Image: "app", Ssh: []string{"default"}}, "need a context"},
		{&api.BuildSpec{Context: ".", Ssh: []string{"~/.ssh/key"}}, "ID=PATH"},
		{&api.BuildSpec{Context: ".", Ssh: []string{"a", "a=b"}}, "twice"},
		{&api.BuildSpec{Context: ".", CacheTo: []string{"a,mode=max"}}, "type=registry"},
		{&api.BuildSpec{Context: ".", CacheFrom: []string{""}}, "type=registry"},
		{&api.BuildSpec{Context: ".", Contexts: map[string]string{"a=b": "c"}}, "lowercase name"},
		{&api.BuildSpec{Context: ".", Contexts: map[string]string{"a": "docker-image://"}}, "an image's name"},
		{&api.BuildSpec{Context: ".", Contexts: map[string]string{"a": "/etc"}}, "clean relative path"},
		{&api.BuildSpec{Context: ".", Command: []string{"ko"}}, "exactly one"},
		{&api.BuildSpec{Image: "app", Target: "prod"}, "need a context"},
		{&api.BuildSpec{Image: "--help"}, "not an image name"},
		{&api.BuildSpec{Command: []string{""}}, "start with a program"},
		{&api.BuildSpec{Context: "/etc"}, "clean relative path"},
		{&api.BuildSpec{Context: "a/../b"}, "clean relative path"},
		{&api.BuildSpec{Context: ".", Target: "-x"}, "name of a stage"},
		{&api.BuildSpec{Context: ".", Args: map[string]string{"A=B": ""}}, "contain ="},
		{&api.BuildSpec{Context: ".", Args: map[string]string{"A": strings.Repeat("x", 64<<10)}}, "64 KiB"},
		{&api.BuildSpec{Context: ".", Platforms: []string{"arm64"}}, "like linux/arm64"},
		{&api.BuildSpec{Context: ".", Platforms: []string{"linux/arm64", "linux/arm64"}}, "distinct"},
		{&api.BuildSpec{Context: ".", Secrets: secrets{{Id: "a,src=b", Env: "A"}}}, "has the id"},
		{&api.BuildSpec{Context: ".", Secrets: secrets{{Id: "a"}}}, "a variable or a file"},
		{&api.BuildSpec{Context: "vendor/ab", Within: "vendor/a"}, "outside its own folder"},
		{&api.BuildSpec{Context: "vendor/a", Dockerfile: "../b/Dockerfile", Within: "vendor/a"}, "outside its own"},
		{&api.BuildSpec{Context: "../..", Within: ".."}, "outside its own folder"},
		{&api.BuildSpec{Command: []string{"ko"}, Within: "vendor/a"}, "can't run commands"},
		{&api.BuildSpec{Context: "v", Within: "v", Secrets: secrets{{Id: "a", Env: "A"}}}, "variables or files"},
	} {
		err := spec.CheckBuild(c.build)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.200v: got %v, want %q", c.build, err, c.want)
		}
	}
}

func builtTask(images ...*api.PlatformImage) *api.TaskSpec {
	return &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "build:api", Build: &api.BuildSpec{Context: "api"}, Images: images,
	}
}

func storedImage(platform, digit string) *api.PlatformImage {
	return &api.PlatformImage{Platform: platform, Id: "sha256:" + strings.Repeat(digit, 64)}
}

func TestValidateStoredImages(t *testing.T) {
	amd, arm := storedImage("linux/amd64", "a"), storedImage("linux/arm64", "b")
	for want, task := range map[string]*api.TaskSpec{
		"":                    builtTask(amd, arm),
		"sorted by platform":  builtTask(arm, amd),
		"with one for each":   builtTask(amd, amd),
		"is not a platform":   builtTask(storedImage("amd64", "a")),
		"not the id":          builtTask(storedImage("linux/amd64", "/")),
		"but no build":        {Runtime: api.RuntimeDocker, Image: "x", Images: []*api.PlatformImage{amd}},
		`needs runtime "dock`: {Runtime: api.RuntimeProcess, Command: []string{"x"}, Build: builtTask().Build},
		`"web/proxy": invalid build`: {Runtime: api.RuntimeDocker, Image: "x", Sidecars: []*api.Sidecar{{
			Name: "proxy", Start: "before", Restart: "alone",
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "x", Build: &api.BuildSpec{}},
		}}},
	} {
		web := &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Task: task}
		err := spec.Validate(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{web}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBuildIsNoTag(t *testing.T) {
	if spec.HasMutableTag(builtTask()) {
		t.Error("a build's name would be resolved at a registry")
	}
	old := &api.StackSpec{Services: []*api.ServiceSpec{{Name: "web", Task: builtTask()}}}
	fromBuild := &api.ServiceSpec{Name: "web", Task: &api.TaskSpec{Image: "build:api"}}
	if got := spec.PreviousImage(old, fromBuild); got != "" {
		t.Errorf("the image build:api of a registry is kept as %q", got)
	}
}

func TestDiffNamesPlatforms(t *testing.T) {
	arm := storedImage("linux/arm64", "b")
	changes := spec.Diff(builtTask(arm), builtTask(storedImage("linux/amd64", "a"), arm))
	if len(changes) != 1 || changes[0].Path != "images[linux/amd64]" {
		t.Errorf("got %v", changes)
	}
}
