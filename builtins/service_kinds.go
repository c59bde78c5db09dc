package builtins

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/spec/cron"
	"orch/engine/spec/hours"
)

var constraintKind = Kind{Name: "constraint", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, err := textKind.read(v)
	if err != nil {
		return nil, err
	}
	constraint, err := spec.ParseConstraint(s.(string))
	if err != nil {
		return nil, hinted{text: ": " + err.Error()}
	}
	if why := constraint.NeverHolds(); why != "" {
		return nil, hinted{text: ": " + why}
	}
	return s, nil
}}

var dependencyKind = Kind{Name: "dependency", Stub: "dependency_", read: func(v starlark.Value) (any, error) {
	if s, ok := v.(*Service); ok {
		return nil, wrongHint("started(x), ready(x) or done(job)", v, fmt.Sprintf("write ready(%s)", s.spec.Name))
	}
	if x, ok := v.(*Value); ok && x.kind == externalService {
		return nil, wrongHint("started(x), ready(x) or done(job)", v, fmt.Sprintf("write ready(external(%q))", x.name))
	}
	return kindOf("dependency").read(v)
}}

var nearKind = Kind{Name: "service", Stub: "service_", read: func(v starlark.Value) (any, error) {
	const want = "a service"
	if s, ok := v.(*Service); ok && s.isJob() {
		return nil, wrongHint(want, v, "the tasks of a job end")
	} else if ok {
		return s, nil
	}
	return nil, wrongHint(want, v, "pass what service() returns, as in near = web")
}}

var signals = strings.Fields(`SIGHUP SIGINT SIGQUIT SIGABRT SIGKILL SIGUSR1 SIGUSR2 SIGPIPE SIGALRM SIGTERM SIGCONT
	SIGSTOP SIGTSTP SIGTTIN SIGTTOU SIGWINCH SIGPWR SIGRTMIN+3`)

var signalKind = Kind{Name: "signal", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if ok && slices.Contains(signals, string(s)) {
		return string(s), nil
	}
	return nil, wrongHint(`a signal such as "SIGTERM"`, v, Suggest(string(s), signals))
}}

var gpusKind = Kind{Name: `"all" or int`, Stub: "str | int", read: readGPUs, written: writeNumber}

func readGPUs(v starlark.Value) (any, error) {
	if n, ok := v.(starlark.Int); ok && n.Sign() > 0 {
		return n.String(), nil
	}
	if v == starlark.String("all") {
		return "all", nil
	}
	return nil, wrong(`"all" or a number of GPUs`, v)
}

var ulimitKind = Kind{Name: "limit", Stub: "int | str", read: readUlimit, written: writeNumber}

func readUlimit(v starlark.Value) (any, error) {
	switch v := v.(type) {
	case starlark.Int:
		return v.String(), nil
	case starlark.String:
		soft, hard, two := strings.Cut(string(v), ":")
		_, err := strconv.ParseInt(soft, 10, 64)
		if two && err == nil {
			_, err = strconv.ParseInt(hard, 10, 64)
		}
		if err == nil {
			return string(v), nil
		}
	}
	return nil, wrong(`a number or "soft:hard"`, v)
}

var logKind = Kind{Name: "dict of driver and options", Stub: "dict[str, Any]", read: readLog, written: writeLog}

func readLog(v starlark.Value) (any, error) {
	const want = `a dict such as {"driver": "json-file", "options": {"max-size": "10m"}}`
	fields := starlark.StringDict{}
	switch v := v.(type) {
	case *starlarkstruct.Struct:
		v.ToStringDict(fields)
	case *starlark.Dict:
		for k, x := range v.Entries() {
			name, _ := starlark.AsString(k)
			fields[name] = x
		}
	default:
		return nil, wrong(want, v)
	}
	log := &api.LogPolicy{}
	for _, name := range sortedKeys(fields) {
		x := fields[name]
		switch name {
		case "driver":
			s, err := textKind.read(x)
			if err != nil {
				return nil, within("[driver]", err)
			}
			log.Driver = s.(string)
		case "options":
			o, err := dict(scalarKind).read(x)
			if err != nil {
				return nil, within("[options]", err)
			}
			log.Options, _ = o.(map[string]string)
		default:
			return nil, hinted{fmt.Sprintf(" has no key %q", name), Suggest(name, []string{"driver", "options"})}
		}
	}
	if log.Driver == "" {
		return nil, hinted{text: " must be " + want}
	}
	return log, nil
}

// cronKind reads a schedule as crontab(5) writes it.
var cronKind = Kind{Name: "cron schedule", Stub: "str", read: readCron}

func readCron(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if !ok {
		return nil, wrong(`a cron schedule such as "0 3 * * *"`, v)
	}
	_, err := cron.Parse(string(s), "")
	hint := ""
	switch {
	case err == nil:
		return strings.Join(strings.Fields(string(s)), " "), nil
	case errors.Is(err, cron.ErrFields):
		hint = `"0 3 * * *" is every day at 03:00 UTC`
	case errors.Is(err, cron.ErrReboot):
		hint = `leave out schedule to run the job once per version, or use service(), which starts again after a reboot`
	}
	return nil, hinted{": " + err.Error(), hint}
}

// zoneKind reads the name of a time zone.
var zoneKind = Kind{Name: "time zone", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if !ok || s == "" {
		return nil, wrong("a time zone such as Europe/Berlin", v)
	}
	if _, err := hours.Zone(string(s)); err != nil {
		return nil, hinted{": " + err.Error(), ""}
	}
	return string(s), nil
}}
