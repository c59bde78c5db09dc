package compose

import (
	"slices"
	"time"

	"orch/internal/span"
)

// readHealthcheck reads a health check.
func (im *importer) readHealthcheck(s *service, at []string, v any) {
	var test list
	definition := mapOf(v)
	isDisabled := definition["disable"] != nil && im.bool(below(at, "disable"), definition["disable"]) != nil
	if isDisabled || im.isNone(definition["test"]) {
		if !s.isJob {
			s.args["health"] = fn("health.none")
		}
		return
	}
	var options []part
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "test":
			test = im.healthCommand(s, here, v)
		case "interval", "timeout", "start_period":
			options = append(options, part{name: key, value: im.duration(here, v), at: im.place(here)})
		case "retries":
			if n := im.int(here, v); n != word("0") { // Docker takes 0 for the default
				options = append(options, part{name: key, value: n, at: im.place(here)})
			}
		case "disable":
			continue // read above
		default:
			im.reportUnhandled(here)
		}
	}
	switch {
	case len(listOf(definition["test"])) == 0 && len(options) > 0:
		im.todo(at, "the image's health check keeps its own times: add `test:` with its command to change them")
		return
	case test == nil:
		return // the image's health check applies, or healthCommand has reported an error
	case s.isJob:
		return // it ends, so nothing waits for it to be healthy
	}
	im.steps.setHealthcheck(s, test, options)
}

// isNone reports whether the test of a health check switches off that of the image.
func (im *importer) isNone(test any) bool {
	words, _ := test.([]any)
	return len(words) > 0 && im.valueOf(words[0]) == "NONE"
}

// healthCommand returns the command of a health check, or nil if it has none.
func (im *importer) healthCommand(s *service, at []string, v any) list {
	words, isList := v.([]any)
	if !isList {
		return im.commandList(at, im.steps.healthShell(s, []any{v}))
	}
	if len(words) == 0 {
		return nil
	}
	switch kind := im.substitute(at, words[0]); {
	case kind == "CMD-SHELL" && len(words) > 1:
		return im.commandList(at, im.steps.healthShell(s, words[1:]))
	case kind == "CMD" && len(words) > 1:
		return im.commandList(at, words[1:])
	}
	im.problem(at, `%s: test has to start with "CMD" or "CMD-SHELL"`, shown(at))
	return nil
}

// healthShell returns the command that runs a script, which its arguments may follow. Docker runs /bin/sh, which "sh"
// finds unless the service has a PATH of its own.
func (im *importer) healthShell(s *service, script []any) []any {
	sh := text("sh")
	if im.hasOwnPath(s) {
		sh = "/bin/sh"
	}
	return append([]any{sh, text("-c")}, script...)
}

func (im *importer) hasOwnPath(s *service) bool {
	return slices.ContainsFunc(im.environmentOf(s), func(p pair) bool { return p.name == "PATH" })
}

// dockerHealthDefault is the default of a health check's interval and timeout, also for 0 (moby's daemon/health.go).
const dockerHealthDefault = 30 * time.Second

// setHealthcheck gives a service a health check, with Docker's defaults for its times. The long interval doesn't slow
// down a rollout, because a task is checked more often until it is ready.
func (im *importer) setHealthcheck(s *service, command list, options []part) {
	for _, name := range []string{"interval", "timeout"} {
		if i := indexOfArgument(options, name); i < 0 || im.isZeroTime(options[i]) {
			options = withDuration(options, name, dockerHealthDefault)
		}
	}
	s.args["health"] = healthCall(command, options)
}

func healthCall(command list, options []part) *call {
	c := fn("health.cmd", command)
	c.parts = append(c.parts, options...)
	return c
}

// isZeroTime reports whether an option is an interval or a timeout of 0.
func (im *importer) isZeroTime(option part) bool {
	if option.name != "interval" && option.name != "timeout" {
		return false
	}
	d, err := time.ParseDuration(im.valueOfNode(option.value))
	return err == nil && d == 0
}

// withDuration sets an option, which it adds if it is missing.
func withDuration(options []part, name string, d time.Duration) []part {
	value := text(span.Format(d))
	i := indexOfArgument(options, name)
	if i < 0 {
		return append(options, part{name: name, value: value})
	}
	options[i].value = value
	return options
}
