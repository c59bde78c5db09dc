package builtins

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

var alertFunc = &Func{
	Name: "alert",
	Doc: "Runs a probe while the service is running, and raises an alert if it keeps failing. Alerts are sent to " +
		"webhooks (`orch webhook`) and shown by `orch service ls`.",
	Returns: "alert",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true, Doc: "Name, unique within the service."},
		{Name: "check", Kind: kindOf("probe"), Position: true, Default: "None",
			Doc: "Probe that must pass, such as probe.http()."},
		{Name: "when", Kind: strategyKind, Default: "None",
			Doc: "Instead of check: a function that returns a description of the problem, or None. Its argument r " +
				"has r.check(probe), r.service, r.replicas and r.ready, the number of ready tasks."},
		{Name: "after", Kind: durationKind, Default: `"1m"`,
			Doc: "How long the check must keep failing before the alert is raised."},
		{Name: "every", Kind: durationKind, Default: `"15s"`, Doc: "How often to run the check."},
	},
	Example: `service("web", image = "shop:2", ports = [port(80, protocol = "http", publish = 80)], alerts = [
    alert("errors", probe.traffic("error_rate", below = 0.05, window = "1m"), after = "2m"),
])`,
	build: func(c *call) (starlark.Value, error) {
		a := &api.AlertSpec{
			Name: c.str("name"), Check: c.passFailProbe("check"), After: c.duration("after"),
			Every: c.duration("every"), Origin: c.origin(),
		}
		if f := get[*starlark.Function](c, "when"); f != nil {
			a.When = f.Position().Filename() + ":" + f.Name()
		}
		if !c.bad { // an invalid argument would look like a missing one
			c.checkAlert(a)
		}
		return c.newValue("alert", a.Name, a, nil), nil
	},
}

func (c *call) checkAlert(a *api.AlertSpec) {
	switch {
	case (a.Check == nil) == (a.When == ""):
		c.errorf("", "give exactly one of check and when")
	case !isServiceName(a.Name):
		c.errorf("name", wantName, a.Name)
	case a.Every.AsDuration() <= 0:
		c.errorf("every", "every must be more than 0s")
	case a.Check.GetType() == api.ProbeCompare:
		c.errorf("check", "probe.compare compares the two versions of a rollout: use probe.traffic")
	}
}

// alerts returns the alerts of a service.
func (c *call) alerts() (all []*api.AlertSpec) {
	names := map[string]bool{}
	for _, v := range c.valuesOf("alerts") {
		a := v.spec.(*api.AlertSpec)
		if names[a.Name] {
			c.errorf("alerts", "alert %q is listed twice", a.Name)
		}
		names[a.Name] = true
		all = append(all, a)
	}
	return all
}

// Watch is r, the argument of an alert's function: a Replay that only runs probes. The first op of its journal lists
// the slots whose tasks serve, so their number is r.ready.
type Watch struct{ *Replay }

// AttrNames implements starlark.HasAttrs.
func (Watch) AttrNames() []string { return []string{"check", "ready", "replicas", "service"} }

// Attr implements starlark.HasAttrs.
func (w Watch) Attr(name string) (starlark.Value, error) {
	switch {
	case name == "ready":
		return starlark.MakeInt(len(w.slots)), nil
	case slices.Contains(w.AttrNames(), name):
		return w.Replay.Attr(name)
	}
	return nil, fmt.Errorf("r of an alert has no .%s, only %s", name, strings.Join(w.AttrNames(), ", "))
}

// Verdict returns what an alert's function has returned as an op: "fail" with the reason, or "succeed".
func Verdict(f *starlark.Function, result starlark.Value) (*api.Op, error) {
	text, isText := starlark.AsString(result)
	switch {
	case !bool(result.Truth()):
		return &api.Op{Kind: api.OpSucceed}, nil
	case result == starlark.True:
		text = f.Name() + " returns True"
	case !isText:
		return nil, fmt.Errorf("%s must return a string, a bool or None, not %s", f.Name(), show(result))
	}
	return &api.Op{Kind: api.OpFail, Reason: strings.ToValidUTF8(text, "?")}, nil
}
