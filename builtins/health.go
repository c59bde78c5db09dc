package builtins

import (
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// healthParams are the parameters that all health checks share.
var healthParams = []Param{
	{Name: "interval", Kind: durationKind, Default: `"10s"`, Doc: "Time between checks."},
	{Name: "timeout", Kind: durationKind, Default: `"3s"`, Doc: "Time limit for one check."},
	{Name: "retries", Kind: intKind(1, maxHealthRetries), Default: "3",
		Doc: "Number of consecutive failures after which a task is unhealthy."},
	{Name: "start_period", Kind: durationKind, Default: `"0s"`,
		Doc: "Time after the start during which failures don't count."},
}

var statusKind = intKind(100, 599)

// statusesKind reads an HTTP status, or a list or a range of them, as sorted []int.
var statusesKind = Kind{
	Name: "int, list or range", Stub: "int | list[int] | range",
	read: func(v starlark.Value) (any, error) {
		several, ok := v.(starlark.Sequence)
		if !ok || v.Type() == "dict" {
			several = starlark.Tuple{v}
		}
		var all []int
		for e := range starlark.Elements(several) {
			status, err := statusKind.read(e)
			if err != nil {
				return nil, err
			}
			all = append(all, status.(int))
		}
		if len(all) == 0 {
			return nil, wrong("at least one status", v)
		}
		slices.Sort(all)
		return slices.Compact(all), nil
	},
	written: func(x any) starlark.Value {
		all := x.([]int)
		if len(all) == 1 {
			return starlark.MakeInt(all[0])
		}
		return Frozen(ListOf(all, starlark.MakeInt))
	},
}

// healthFunc completes f, a function of the module health; fill sets what is its own.
func healthFunc(f *Func, fill func(*call, *api.HealthCheck)) *Func {
	name := strings.TrimPrefix(f.Name, "health.")
	f.Returns, f.Params = "health", append(f.Params, healthParams...)
	f.build = func(c *call) (starlark.Value, error) {
		h := &api.HealthCheck{
			Type: name, Interval: c.duration("interval"), Timeout: c.duration("timeout"),
			Retries: int32(c.int("retries")), StartPeriod: c.duration("start_period"), Origin: c.origin(),
		}
		for _, p := range []string{"interval", "timeout"} {
			if c.duration(p).AsDuration() == 0 {
				c.errorf(p, "%s must be more than 0s", p)
			}
		}
		fill(c, h)
		return c.newValue("health", name, h, nil), nil
	}
	return f
}

var healthFuncs = []*Func{
	healthFunc(&Func{
		Name: "health.http",
		Doc:  "Healthy while an HTTP GET returns the expected status.",
		Params: []Param{
			{Name: "path", Kind: textKind, Position: true, Doc: `Path to GET, starting with "/".`},
			{Name: "port", Kind: portNumberKind, Doc: "Port of the task."},
			{Name: "status", Kind: statusesKind, Default: "200",
				Doc: "Expected status code, or several, such as [200, 401] or range(200, 400). Redirects aren't " +
					"followed."},
			{Name: "headers", Kind: checkHeadersKind, Default: "{}",
				Doc: `Headers of the request, such as {"Host": "shop.example.com"} for a program that rejects ` +
					"unknown hostnames."},
		},
		Example: `health.http("/ping", port = 8086, status = 204)`,
	}, func(c *call, h *api.HealthCheck) {
		h.HttpPath = c.str("path")
		h.Port = uint32(c.int("port"))
		h.HttpHeaders = c.healthCheckHeaders()
		h.SetStatuses(get[[]int](c, "status"))
		if c.has("path") && !strings.HasPrefix(h.HttpPath, "/") {
			c.errorf("path", `path must start with "/", not %q`, h.HttpPath)
		}
		if strings.ContainsFunc(h.HttpPath, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
			c.errorf("path", "path %q has spaces: write %%20", h.HttpPath)
		}
	}),
	healthFunc(&Func{
		Name: "health.tcp",
		Doc:  "Healthy while the port accepts connections.",
		Params: []Param{
			{Name: "port", Kind: portNumberKind, Position: true, Doc: "Port of the task."},
		},
		Example: `health.tcp(5432)`,
	}, func(c *call, h *api.HealthCheck) {
		h.Port = uint32(c.int("port"))
	}),
	healthFunc(&Func{
		Name: "health.cmd",
		Doc:  "Healthy while a command in the task exits with code 0.",
		Params: []Param{
			{Name: "command", Kind: commandKind, Position: true, Secrets: true,
				Doc: "Program and arguments; no shell." + secretWords},
		},
		Example: `health.cmd(["pg_isready", "-h", "127.0.0.1", "-U", "postgres"])`,
	}, func(c *call, h *api.HealthCheck) {
		h.Command = c.strings("command")
		if c.has("command") && len(h.Command) == 0 {
			c.errorf("command", "command is empty")
		}
	}),
	{
		Name: "health.none",
		Doc: "Disables the health check: a task is ready as soon as it runs, whatever its image or its ports.\n" +
			"A service without `health` uses the image's HEALTHCHECK.",
		Returns: "health",
		Example: `health.none()`,
		build: func(c *call) (starlark.Value, error) {
			return c.newValue("health", "none", &api.HealthCheck{Type: api.HealthNone, Origin: c.origin()}, nil), nil
		},
	},
}
