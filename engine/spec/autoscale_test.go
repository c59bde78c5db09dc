package spec_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"

	"orch/engine/api"
	"orch/engine/spec"
)

const (
	byRequests = `policy: "` + spec.ByRequests + `" params_json: '{"target":70}'`
	published  = `ports {target: 80 publish: 80 protocol: "tcp"}`
)

// stackOfWeb returns a normalized stack whose only service has the given fields.
func stackOfWeb(t *testing.T, fields string) *api.StackSpec {
	svc := &api.ServiceSpec{}
	require.NoError(t, prototext.Unmarshal([]byte(fields), svc))
	svc.Name = "web"
	if svc.Mode == "" {
		svc.Mode = api.ModeReplicated
	}
	svc.Task = &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: "x", Mounts: svc.Task.GetMounts(), HostPorts: svc.Task.GetHostPorts(),
	}
	s := &api.StackSpec{
		Name: "shop", Services: []*api.ServiceSpec{svc},
		Volumes: []*api.VolumeSpec{{Name: "data"}, {Name: "nfs", Driver: "nfs"}},
	}
	spec.Normalize(s)
	return s
}

func TestValidateAutoscale(t *testing.T) {
	const scales = `autoscale {min: 1 max: 2 policy: "x.star:f" origin: "x.star:3:1"} `
	const udpOnly = `task {host_ports {port: 80 protocol: "udp"}}`
	mount := func(kind, source string) string {
		return fmt.Sprintf(`task {mounts {type: %q source: %q target: "/data"}}`, kind, source)
	}
	for fields, want := range map[string]string{
		`autoscale {max: 9 ` + byRequests + `}` + published:               "",
		`autoscale {max: 1} at_most_one: true ` + mount("volume", "data"): "",
		scales + mount("volume", "nfs"):                                   "",
		scales + mount("volume", "data"):                                  `x.star:3:1: service "web": its volume`,
		scales + mount("bind", "/srv/a"):                                  `its folder "/srv/a" stays on one node`,
		scales + `at_most_one: true`:                                      "may only sleep",
		scales + published + `task {host_ports {port: 80}}`:               "listens on the published port 80 itself",
		scales + published + udpOnly:                                      "",
		scales + `mode: "global"`:                                         `needs mode "replicated"`,
		scales + `mode: "job" job {}`:                                     `needs mode "replicated"`,
		`autoscale {min: -1 max: 1}`:                                      "min is -1, less than 0",
		`autoscale {max: 1 warm_up {seconds: -1}}`:                        "warm_up is less than 0",
		`autoscale {max: 2 policy: "f"}`:                                  "not of the form FILE:FUNCTION",
		`autoscale {max: 2 policy: "x:f" params_json: "[]"}`:              "must be a JSON object",
		`autoscale {max: 1 ignore: "/a"}` + published:                     "the ingress sees no HTTP requests",
		`autoscale {max: 9 ` + byRequests + `} ports {target: 80}`:        "no route and no published",
	} {
		if err := spec.Validate(stackOfWeb(t, fields)); want == "" {
			assert.NoError(t, err, fields)
		} else {
			assert.ErrorContains(t, err, want, fields)
		}
	}
}

func TestEditAutoscale(t *testing.T) {
	s := stackOfWeb(t, `replicas: 7 autoscale {max: 9 policy: "x:f"}`)
	web := s.Services[0]
	assert.EqualValues(t, 1, web.Replicas)
	assert.Equal(t, "5m0s 30s", fmt.Sprint(web.Autoscale.DownAfter.AsDuration(), web.Autoscale.WarmUp.AsDuration()))
	require.NoError(t, spec.Edit(web, []*api.FieldChange{{Path: "autoscale.min", New: "4"}}))
	spec.Normalize(s)
	assert.EqualValues(t, 4, web.Replicas)
}

func TestChangesOfAutoscale(t *testing.T) {
	auto := func(min, max int) string { return fmt.Sprintf(`autoscale {min: %d max: %d %s}`, min, max, byRequests) }
	for _, c := range []struct{ old, new, want string }{
		{"replicas: 3", auto(0, 20), "in-place; replicas: 3 -> autoscale(min = 0, max = 20, requests = 70)"},
		{"replicas: 3", auto(4, 5), "start; replicas: 3 -> autoscale(min = 4, max = 5, requests = 70)"},
		{"replicas: 3", `autoscale {max: 1 sleep_after {seconds: 60}}`,
			`stop; replicas: 3 -> autoscale(min = 0, max = 1, sleep_after = "1m")`},
		{auto(1, 5), "replicas: 1", "in-place; replicas: autoscale(min = 1, max = 5, requests = 70) -> 1"},
		{auto(1, 5), auto(2, 5), "in-place; autoscale.min: 1 -> 2"},
	} {
		changes := spec.Changes(stackOfWeb(t, c.old), stackOfWeb(t, c.new))
		require.Len(t, changes, 1)
		got := changes[0].Effect
		for _, f := range changes[0].Fields {
			got += fmt.Sprintf("; %s: %s -> %s", f.Path, f.Old, f.New)
		}
		assert.Equal(t, c.want, got)
	}
}
