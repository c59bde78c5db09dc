package builtins

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAPolicyForRefreshesReplacesNoTask(t *testing.T) {
	without := messageOf(evalWith(t, &Run{}, `service("a", image = "x:1")`)).(*api.ServiceSpec)
	with := messageOf(evalWith(t, &Run{}, `service("a", image = "x:1", refresh = refresh("03:00-04:00"))`))
	require.Nil(t, without.Refresh)
	require.Equal(t, "03:00-04:00", with.(*api.ServiceSpec).Refresh.Hours)
	require.Equal(t, spec.Version(without.Task), spec.Version(with.(*api.ServiceSpec).Task))
}

func TestWhichImagesCanBeRefreshed(t *testing.T) {
	const data = `, mounts = [mount("v", "/v")]`
	for arguments, want := range map[string]string{
		`image = "x"`: "",
		`image = "x", mounts = [mount("v", "/v", read_only = True), bind("/run/docker.sock", "/d.sock")]`: "",
		`image = "x:17"` + data:                                        "",
		`image = "x"` + data:                                           "next major version",
		`image = "x:latest"` + data:                                    "next major version",
		`image = "registry:5000/x"` + data:                             "next major version",
		`image = "x:1", sidecars = [sidecar("s", image = "y")]` + data: `take "y"`,
		`image = "x:1", pull = "never"`:                                "never pulled",
		`image = "x:1@sha256:` + fmt.Sprintf("%064d", 1) + `"`:         "pinned by its digest",
		`image = build(".")`:                                           "the image is built",
		`image = build("."), sidecars = [sidecar("s", image = "y:1")]`: "",
		`runtime = "process", command = ["x"]`:                         "",
	} {
		run := &Run{}
		evalWith(t, run, `service("a", refresh = refresh("03:00-04:00"), `+arguments+")")
		if want == "" {
			require.Empty(t, run.Problems, arguments)
		} else {
			require.Contains(t, fmt.Sprint(run.Problems), want, arguments)
		}
	}
}

func TestWarningsAboutRefreshes(t *testing.T) {
	const web = `service("web", refresh = refresh("03:00-04:00"), image = `
	const backedUp = `mounts = [mount(volume("v", backup = backup("far")), "/v")]`
	for services, want := range map[string]string{
		web + `"x:1", ` + backedUp + `)]`:                                    "",
		web + `"x:1")], jobs = [job("j", image = "x:1")]`:                    "",
		web + `"x:1"), service("worker", image = "x:1")]`:                    `"worker" runs x:1 too`,
		web + `"x:1", mounts = [mount("v", "/v")])]`:                         "",
		web + `"x:1", mounts = [mount(volume("v", backup = False), "/v")])]`: `volume "v" has no backup`,
		web + `"x:1", mounts = [bind("/srv/v", "/v")])]`:                     "host folder /srv/v",
	} {
		run := &Run{}
		evalWith(t, run, `stack("s", services = [`+services+")")
		require.Empty(t, run.Problems, services)
		if want == "" {
			require.Empty(t, run.Warnings, services)
		} else {
			require.Contains(t, fmt.Sprint(run.Warnings), want, services)
		}
	}
}
