package docker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// TestHealthOf has the forms of HEALTHCHECK as images have them.
func TestHealthOf(t *testing.T) {
	second := durationpb.New(time.Second)
	for name, c := range map[string]struct {
		test string // the words, separated by |
		want string // the command's words, or "" for no check
	}{
		"nothing":      {"", ""},
		"switched off": {"NONE", ""},
		"a program":    {"CMD|pg_isready|-U|postgres", "pg_isready|-U|postgres"},
		"a shell's":    {"CMD-SHELL|curl -f localhost", "/bin/sh|-c|curl -f localhost"},
		"no program":   {"CMD", ""},
		"unknown":      {"HTTP|/", ""},
	} {
		var want *api.HealthCheck
		if c.want != "" {
			want = &api.HealthCheck{Type: "cmd", Command: split(c.want), StartInterval: second}
		}
		if got := healthOf(&container.HealthConfig{Test: split(c.test)}); !proto.Equal(got, want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	if got := healthOf(nil); got != nil {
		t.Errorf("without HEALTHCHECK: %v", got)
	}
	all := &container.HealthConfig{
		Test: []string{"CMD", "x"}, Interval: 5 * time.Second, Timeout: time.Second, StartPeriod: time.Minute,
		StartInterval: 2 * time.Second, Retries: 4,
	}
	want := &api.HealthCheck{
		Type: "cmd", Command: []string{"x"}, Interval: durationpb.New(5 * time.Second), Timeout: second,
		StartPeriod: durationpb.New(time.Minute), StartInterval: durationpb.New(2 * time.Second), Retries: 4,
	}
	if got := healthOf(all); !proto.Equal(got, want) {
		t.Errorf("with all times: %v, want %v", got, want)
	}
}

func split(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(text, "|")
}

func TestUnmounted(t *testing.T) {
	c := container.InspectResponse{
		ContainerJSONBase: &container.ContainerJSONBase{HostConfig: &container.HostConfig{
			Mounts: []mount.Mount{{Target: "/data"}, {Target: "/var/lib"}}, Binds: []string{"/srv:/cache:rw"},
		}},
		Config: &container.Config{Volumes: map[string]struct{}{"/data/": {}, "/var/lib/db": {}, "/cache": {}}},
	}
	if got := unmounted(c); !slices.Equal(got, []string{"/var/lib/db"}) {
		t.Errorf("got %q", got)
	}
}
