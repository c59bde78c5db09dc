package compose

import (
	"cmp"
	"slices"
	"time"

	"orch/internal/span"
)

// health reads a health check.
func (im *importer) health(s *service, at []string, v any) {
	var test list
	check := fn("health.cmd")
	node, _ := v.(map[string]any)
	if node["disable"] != nil && im.bool(below(at, "disable"), node["disable"]) != nil || im.isNone(node["test"]) {
		if !s.job {
			s.args["health"] = fn("health.none")
		}
		return
	}
	var options []part
	for key, v := range im.each(at, v) {
		here := below(at, key)
		switch key {
		case "test":
			test = im.test(s, here, v)
		case "interval", "timeout", "start_period":
			options = append(options, part{name: key, value: im.duration(here, v), at: im.place(here)})
		case "retries":
			if n := im.int(here, v); n != word("0") {
				options = append(options, part{name: key, value: n, at: im.place(here)})
			}
		case "disable":
		default:
			im.forgotten(here, v)
		}
	}
	switch {
	case len(listOf(node["test"])) == 0 && len(options) > 0:
		im.todo(at, "the image's health check keeps its own times: add `test:` with its command to change them")
		return
	case test == nil:
		return
	case s.job:
		im.note(at, "a job ends, so it has no health check")
		return
	}
	if im.defersTask(s, at, "") {
		options = im.releasedTimes(s, at, options)
	} else {
		options = im.dockerTimes(options)
	}
	check.parts = append([]part{{value: test}}, options...)
	s.args["health"] = check
}

// isNone reports whether the test of a health check switches off that of the image.
func (im *importer) isNone(test any) bool {
	words, _ := test.([]any)
	return len(words) > 0 && im.valueOf(words[0]) == "NONE"
}

// inDocker is the default of a health check's interval and timeout, also for 0 (moby's daemon/health.go).
const inDocker = 30 * time.Second

// dockerTimes completes the times of a health check with Docker's defaults. The long interval doesn't slow down a
// rollout, because a task is checked more often until it is ready.
func (im *importer) dockerTimes(options []part) []part {
	for _, name := range []string{"interval", "timeout"} {
		value := text(span.Format(inDocker))
		if i := slices.IndexFunc(options, func(o part) bool { return o.name == name }); i < 0 {
			options = append(options, part{name: name, value: value})
		} else if d, err := time.ParseDuration(im.withDefaults(options[i].value)); err == nil && d == 0 {
			options[i].value = value
		}
	}
	return options
}

// releasedTimes completes the times of a health check as 0.1.0 did: the timeout is never longer than the interval, and
// the defaults are shorter than Docker's.
func (im *importer) releasedTimes(s *service, at []string, options []part) []part {
	const enough = 10 * time.Second
	options = slices.DeleteFunc(options, func(o part) bool {
		d, err := time.ParseDuration(im.withDefaults(o.value))
		return err == nil && d == 0 && (o.name == "interval" || o.name == "timeout") && im.earlier(s.as) == nil
	})
	interval, timeout, dockerInterval := enough, time.Duration(0), inDocker
	for _, o := range options {
		switch d, err := time.ParseDuration(im.withDefaults(o.value)); {
		case err != nil:
		case o.name == "interval":
			interval, dockerInterval = d, d
		case o.name == "timeout":
			timeout = d
		}
	}
	limit := min(timeout, max(interval, enough))
	if timeout == 0 {
		limit = min(max(interval, 3*time.Second), enough)
	}
	every := max(interval, limit)
	if every != dockerInterval || limit != cmp.Or(timeout, inDocker) {
		im.defersTask(s, at, "the health check runs every "+span.Format(every)+" with a timeout of "+span.Format(limit))
	}
	set := func(name string, old, now time.Duration) {
		i := slices.IndexFunc(options, func(o part) bool { return o.name == name })
		switch value := text(span.Format(now)); {
		case now == old: // it may be a variable
		case i < 0:
			options = append(options, part{name: name, value: value})
		default:
			options[i].value = value
		}
	}
	set("interval", interval, every)
	set("timeout", timeout, limit)
	return options
}

// test returns the command of a health check, or nil if it has none.
func (im *importer) test(s *service, at []string, v any) list {
	words, isList := v.([]any)
	if !isList {
		return im.shell(s, v)
	}
	if len(words) == 0 {
		return nil
	}
	switch kind := im.fixed(at, words[0]); {
	case kind == "CMD-SHELL" && len(words) > 1:
		return im.shell(s, words[1:]...)
	case kind == "CMD" && len(words) > 1:
		return im.words(s, words[1:])
	}
	im.problem(at, `%s: test has to start with "CMD" or "CMD-SHELL"`, shown(at))
	return nil
}

// shell returns the command that runs a script, with its arguments. Docker runs /bin/sh, which "sh" finds unless the
// service has a PATH of its own.
func (im *importer) shell(s *service, script ...any) list {
	sh := text("sh")
	for _, p := range im.pairs(below(s.path, "environment"), s.node["environment"]) {
		if p.name == "PATH" {
			sh = "/bin/sh"
		}
	}
	if (sh != "sh" || len(script) > 1) && im.holdsBack(s, s.path, "the health check runs sh without arguments") {
		sh, script = "sh", script[:1]
	}
	return im.words(s, append([]any{sh, text("-c")}, script...))
}
