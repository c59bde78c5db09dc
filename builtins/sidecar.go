package builtins

import (
	"slices"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// taskParamsNamed returns some of the parameters that services and jobs share.
func taskParamsNamed(names ...string) []Param {
	var params []Param
	for _, p := range taskParams {
		if slices.Contains(names, p.Name) {
			params = append(params, p)
		}
	}
	return params
}

var sidecarFunc = &Func{
	Name: "sidecar",
	Doc: "A helper program that runs in each task, such as a proxy or a log shipper.\n" +
		"The sidecar and the main program reach each other at 127.0.0.1, and have the same mounts, secrets and " +
		"configs at the same paths. They are placed, updated and moved together. A sidecar stops after the main " +
		"program.",
	Returns: "sidecar",
	Params: slices.Concat([]Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the task: a-z, 0-9 and -, at most 63 characters."},
		{Name: "image", Kind: imageKind, Default: "None",
			Doc: `Container image: a name or build(). Ignored by runtime "process".`},
		{Name: "command", Kind: commandKind, Default: "None", PerTask: true, Secrets: true,
			Doc: "Program and arguments; no shell. In a container, the arguments to the entrypoint." + secretWords},
		{Name: "start", Kind: choice("before", "after"), Default: `"before"`,
			Doc: "before: the main program starts once the sidecar is running and healthy. after: the sidecar starts " +
				"once the main program is running."},
		{Name: "restart", Kind: choice("alone", "task"), Default: `"alone"`,
			Doc: "What happens when the sidecar exits while the task is running. alone: only the sidecar is " +
				"restarted, with increasing delays. task: the task fails, and is replaced according to the service's " +
				"restart policy."},
		{Name: "health", Kind: kindOf("health"), Default: "None",
			Doc: "Health check: the task receives traffic only while the sidecar is healthy. A sidecar that fails " +
				"the check `retries` times in a row is restarted. None means the image's HEALTHCHECK, if it has one, " +
				"which never causes a restart."},
	}, taskParamsNamed("entrypoint", "env", "user", "workdir", "resources", "stop_signal", "stop_grace")),
	Elsewhere: map[string]string{
		"ports":    "give the ports to the service: its tasks share their network with their sidecars",
		"networks": "a sidecar has the networks of its task",
		"mounts":   "a sidecar has the mounts of its task: give them to the service",
		"secrets":  "a sidecar has the secrets of its task: give them to the service",
		"configs":  "a sidecar has the configs of its task: give them to the service",
		"runtime":  "a sidecar has the runtime of its task",
		"replicas": "each task has one of each sidecar",
	},
	Example: `web = service(
    "web",
    image = "shop:2",
    ports = [port(443, publish = 443)],
    sidecars = [sidecar("proxy", image = "envoyproxy/envoy:v1.35.0", health = health.tcp(port = 443))],
)`,
	build: func(c *call) (starlark.Value, error) {
		s := &api.Sidecar{
			Name: c.str("name"), Start: c.str("start"), Restart: c.str("restart"), Origin: c.origin(),
			Task: &api.TaskSpec{
				Entrypoint: c.strings("entrypoint"), Command: c.strings("command"),
				Env: c.dict("env"), User: c.user(), Workdir: c.str("workdir"),
				Health: specOf[*api.HealthCheck](c, "health"), Resources: specOf[*api.Resources](c, "resources"),
				StopSignal: c.str("stop_signal"), StopGrace: c.duration("stop_grace"),
			},
		}
		s.Task.Image, s.Task.Build = c.taskImage()
		if c.has("name") && !isServiceName(s.Name) {
			c.errorf("name", wantName, s.Name)
		}
		return c.newValue("sidecar", s.Name, s, nil), nil
	},
}

// sidecars returns the service's sidecars, as parts of its task t.
func (c *call) sidecars(t *api.TaskSpec) []*api.Sidecar {
	var all []*api.Sidecar
	for _, v := range c.valuesOf("sidecars") {
		s := proto.CloneOf(v.spec.(*api.Sidecar))
		s.Task.Runtime, s.Task.Pull = t.Runtime, t.Pull
		if t.Runtime == api.RuntimeProcess {
			s.Task.Image, s.Task.Build = "", nil
		}
		s.Task.StopSignal = stopSignal(s.Task.StopSignal, t.Runtime)
		all = append(all, s)
	}
	return all
}

// environments returns the environment of a service's tasks and those of their sidecars, by a text that names them.
func environments(s *api.ServiceSpec) map[string]map[string]string {
	all := map[string]map[string]string{"": s.Task.Env}
	for _, side := range s.Task.Sidecars {
		all["sidecar "+side.Name+": "] = side.Task.Env
	}
	return all
}
