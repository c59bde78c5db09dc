package docker_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/client"
	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/agent/runtime/docker"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/testneed"
)

// node is a runtime on the real Docker, with a registry and a Docker configuration of its own.
type node struct {
	*testing.T
	*registrytest.Registry
	docker *client.Client
	rt     *docker.Runtime
	config string // folder
}

func newNode(t *testing.T, auth registrytest.Auth) node {
	testneed.Time(t)
	c, err := client.NewClientWithOpts(client.FromEnv, client.WithAPIVersionNegotiation())
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Ping(t.Context())
	testneed.That(t, "a Docker daemon", err)
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-")
	if err != nil {
		t.Fatal(err)
	}
	remote := registrytest.Start(registrytest.Config{Auth: auth, RetryAfter: "60"})
	n := node{t, remote, c, open(t, "images", secrets), t.TempDir()}
	t.Setenv("DOCKER_CONFIG", n.config)
	n.rt.Facts(t.Context()) // as an agent does before its first query
	t.Cleanup(func() {
		all, _ := c.ImageList(context.Background(), image.ListOptions{})
		for _, i := range all {
			if strings.Contains(fmt.Sprint(i.RepoTags, i.RepoDigests), n.Host+"/") {
				_, _ = c.ImageRemove(context.Background(), i.ID, image.RemoveOptions{Force: true})
			}
		}
		n.Close()
		c.Close()
		os.RemoveAll(secrets)
	})
	return n
}

// publish puts a new image into the registry and returns its digest.
func (n node) publish(repository, tag, version string) string {
	return n.Put(repository, tag, map[string][]byte{"version": []byte(n.Host + version)})
}

func (n node) resolve(name, pull string) *api.ImageDigest {
	return n.rt.Resolve(n.Context(), &api.ImageQuery{Image: n.Host + "/" + name, Pull: pull})
}

func (n node) prepare(name string) error {
	spec := &api.TaskSpec{Image: n.Host + "/" + name, Pull: api.PullMissing}
	return n.rt.Prepare(n.Context(), &task.Task{ID: "s/web.1#1", Stack: "s", Spec: spec}, nil)
}

func (n node) pull(name string) {
	n.Helper()
	if err := n.prepare(name); err != nil {
		n.Fatal(err)
	}
}

func (n node) write(name, text string) {
	if err := os.WriteFile(n.config+"/"+name, []byte(text), 0o700); err != nil {
		n.Fatal(err)
	}
}

// resolvesWithOneCheck checks that a tag resolves to digest, with one HEAD request and no pull.
func (n node) resolvesWithOneCheck(name, digest string) {
	n.Helper()
	n.TakeUsage()
	got := n.resolve(name, api.PullAlways)
	if used := n.TakeUsage(); got.Digest != digest || got.Problem != "" || used != (registrytest.Usage{Checks: 1}) {
		n.Errorf("got %v with %+v, want %s with one check", got, used, digest)
	}
}

func TestResolveCostsNoPull(t *testing.T) {
	n := newNode(t, registrytest.Token)
	digest := n.publish("app", "1", "one")
	n.resolvesWithOneCheck("app:1", digest)
	n.SetMode(registrytest.PullLimit)
	n.resolvesWithOneCheck("app:1", digest)

	q := &api.ImageQuery{Image: n.Host + "/app:1", LocalOnly: true}
	if got := n.rt.Resolve(t.Context(), q); got.Digest != "" || n.TakeUsage() != (registrytest.Usage{}) {
		t.Errorf("a node that should not ask the registry: %v", got)
	}

	n.SetMode(registrytest.NoDigest)
	if got := n.resolve("app:1", api.PullAlways); got.Digest != digest {
		t.Errorf("where HEAD is not enough: %v", got)
	}
	n.TakeUsage()
	q = &api.ImageQuery{Image: n.Host + "/app:1", Unmetered: true}
	if got := n.rt.Resolve(t.Context(), q); got.Problem == "" || n.TakeUsage().Pulls > 0 {
		t.Errorf("where HEAD is not enough and a pull is too much: %v", got)
	}
}

func TestDescribeReadsTheRegistryOnce(t *testing.T) {
	n := newNode(t, registrytest.Token)
	image := n.Host + "/db:1@" + n.Put("db", "1", map[string][]byte{"version": []byte(n.Host)}, "/data")
	describe := func(localOnly bool) *api.ImageDigest {
		return n.rt.Resolve(t.Context(), &api.ImageQuery{Image: image, Describe: true, LocalOnly: localOnly})
	}
	if got := describe(true); got.Described || n.TakeUsage() != (registrytest.Usage{}) {
		t.Errorf("a node that should not ask the registry: %v", got)
	}
	for _, c := range []struct {
		mode    registrytest.Mode
		isKnown bool
	}{{registrytest.PullLimit, false}, {registrytest.Up, true}, {registrytest.Down, true}} {
		n.SetMode(c.mode)
		if got := describe(false); got.Described != c.isKnown || c.isKnown != (fmt.Sprint(got.Volumes) == "[/data]") {
			t.Errorf("in mode %d: %v", c.mode, got)
		}
	}
}

func TestOnlyTheRegistrySaysThatAnImageIsAbsent(t *testing.T) {
	n := newNode(t, registrytest.Token)
	if got := n.resolve("app:1", api.PullMissing); !got.Absent {
		t.Errorf("an unknown tag: %v", got)
	}
	if got := n.resolve("private/app:1", api.PullMissing); got.Absent {
		t.Errorf("without a login: %v", got)
	}
	n.SetMode(registrytest.Down)
	if got := n.resolve("app:1", api.PullMissing); got.Absent {
		t.Errorf("during an outage: %v", got)
	}
}

// A node that has pulled an image by its digest resolves the tag itself while the registry fails, and says why.
func TestResolveWhileTheRegistryFails(t *testing.T) {
	n := newNode(t, registrytest.Open)
	digest := n.publish("app", "1", "one")
	n.pull("app:1@" + digest)
	for mode, want := range map[registrytest.Mode]string{
		registrytest.Throttled: "429 Too Many Requests", registrytest.Down: n.Host,
	} {
		n.SetMode(mode)
		if got := n.resolve("app:1", api.PullMissing); got.Digest != digest || !strings.Contains(got.Problem, want) {
			t.Errorf("got %v, want a problem with %q", got, want)
		} else if got.Busy != (mode == registrytest.Throttled) {
			t.Errorf("only a registry that responds is busy: %v", got)
		}
	}
	n.SetMode(registrytest.Slow)
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	got := n.rt.Resolve(ctx, &api.ImageQuery{Image: n.Host + "/app:1", Pull: api.PullAlways})
	if !strings.Contains(got.Problem, "deadline exceeded") {
		t.Errorf("a slow registry: %v", got)
	}
}

func TestTagsFollowTheRegistry(t *testing.T) {
	n := newNode(t, registrytest.Open)
	has := func(name, want string) {
		t.Helper()
		n.SetMode(registrytest.Throttled)
		defer n.SetMode(registrytest.Up)
		if got := n.resolve(name, api.PullMissing); got.Digest != want {
			t.Errorf("%s is %v on the node, want %q", name, got, want)
		}
	}
	first, second := n.publish("app", "1", "one"), n.publish("app", "1", "two")
	third := n.publish("app", "1", "three")
	n.pull("app:1@" + second)
	n.pull("app:1@" + third)
	has("app:1", third)
	n.pull("app:1@" + first) // a rollback
	has("app:1", third)
	n.pull("app:stable@" + first) // already on the node
	has("app:stable", first)

	old, latest := n.publish("app", "latest", "old"), n.publish("app", "latest", "new")
	n.pull("app@" + old)
	has("app", "")
	n.pull("app@" + latest)
	has("app", latest)
}

// A local build takes precedence over the registry's image of the same name, with either image store of Docker.
func TestALocalBuildWins(t *testing.T) {
	n := newNode(t, registrytest.Open)
	digest := n.publish("app", "1", "published")
	build(t, n.docker, n.Host+"/app:1", n.Host)
	n.resolvesWithOneCheck("app:1", digest)
	n.pull("app:1@" + digest)
	if got := n.resolve("app:1", api.PullMissing); !got.Local || got.Digest != "" {
		t.Errorf("got %v", got)
	}

	n.publish("app", "2", "old")
	n.pull("app:2")
	moved := n.publish("app", "2", "new")
	if got := n.resolve("app:2", api.PullMissing); got.Local || got.Digest != moved {
		t.Errorf("an image that was pulled by its tag is no local build: %v", got)
	}
}

func TestPrivateImages(t *testing.T) {
	pair := base64.StdEncoding.EncodeToString([]byte(registrytest.User + ":" + registrytest.Password))
	for name, c := range map[string]struct {
		auth           registrytest.Auth
		config, helper string
	}{
		"basic":  {registrytest.Basic, `{"auths": {"HOST": {"auth": "` + pair + `"}}}`, ""},
		"token":  {registrytest.Token, `{"auths": {"https://HOST/v1/": {"auth": "` + pair + `"}}}`, ""},
		"helper": {registrytest.Token, `{"credsStore": "test"}`, `{"Username": "user", "Secret": "secret"}`},
		"identity token": {registrytest.Token, `{"credHelpers": {"HOST": "test"}}`,
			`{"Username": "<token>", "Secret": "` + registrytest.IdentityToken + `"}`},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, c.auth)
			t.Setenv("PATH", n.config+":"+os.Getenv("PATH"))
			digest, hint := n.publish("private/app", "1", "one"), "run `orch registry login "+n.Host+"`"
			if err := n.prepare("private/app:1@" + digest); err == nil || !strings.Contains(err.Error(), hint) {
				t.Errorf("a pull without credentials: %v", err)
			}
			n.write("config.json", strings.ReplaceAll(c.config, "HOST", n.Host))
			n.write("docker-credential-test", "#!/bin/sh\necho '"+c.helper+"'\n")
			n.resolvesWithOneCheck("private/app:1", digest)
			n.pull("private/app:1@" + digest)

			for config, want := range map[string]string{"{}": hint, "{": "cannot read the credentials"} {
				n.write("config.json", config)
				if got := n.resolve("private/app:1", api.PullMissing); !strings.Contains(got.Problem, want) {
					t.Errorf("with the configuration %s: %v", config, got)
				}
			}
		})
	}
}

// Docker pulls from a real registry with tokens, and a check then reads the image's date from the node alone.
func TestDateOfAnImageFromARealRegistry(t *testing.T) {
	testneed.Programs(t, registrytest.DistributionProgram)
	n := newNode(t, registrytest.Open)
	remote, err := registrytest.StartDistribution(t.Context(), registrytest.DistributionConfig{Dir: t.TempDir()})
	require.NoError(t, err)
	defer remote.Close()
	created := time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	files := map[string][]byte{"version": []byte(remote.Host)}
	digest, err := remote.Push(t.Context(), "app", "1",
		registrytest.Image{Files: files, Created: created}, registrytest.Image{Platform: "linux/s390x", Files: files})
	require.NoError(t, err)

	query := &api.TagQuery{Kind: api.TagCreated, Image: remote.Host + "/app:1@" + digest}
	require.True(t, n.rt.CheckTag(t.Context(), query).Absent)
	n.Registry.Host = remote.Host // the node now pulls from there, and its cleanup removes that image
	require.NoError(t, n.prepare("app:1@"+digest))
	remote.Close()
	require.Equal(t, created, n.rt.CheckTag(t.Context(), query).CreatedAt.AsTime())
}
