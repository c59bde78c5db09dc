package compose

import (
	"strings"
	"time"

	"orch/engine/api"
)

// setDefaultRestart sets the policy of a service that has none. Compose wouldn't run it again after exit code 0.
func (im *importer) setDefaultRestart(s *service) {
	s.args["restart"] = fn("restart", text("on-failure"))
}

func (im *importer) readRestart(s *service, at []string, v any) {
	policy, count, _ := strings.Cut(im.substitute(at, v), ":")
	switch {
	case policy == "on-failure" && s.isJob && count != "":
		s.args["retries"] = im.int(at, text(count))
	case s.isJob:
		return // a job only has retries
	case policy == "always", policy == "unless-stopped":
		return // that is orch's default
	case policy == "no":
		s.args["restart"] = fn("restart", text("none"))
	case policy == "on-failure":
		r := fn("restart", text(policy))
		if count != "" && count != "0" { // 0 means no limit
			r.with("max_attempts", im.int(at, text(count)))
		}
		s.args["restart"] = r
	default:
		im.problem(at, "there is no restart policy %q", policy)
	}
}

func (im *importer) readRestartPolicy(s *service, at []string, v any) {
	if s.isJob {
		im.noteJobRestartPolicy(s, at, v)
		return
	}
	r := fn("restart")
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "condition":
			condition := restartCondition(im.substitute(here, v))
			if condition != api.RestartAny { // that is the default
				r.parts = append([]part{{value: condition}}, r.parts...) // it is given by position
			}
		case "max_attempts":
			if n := im.int(here, v); n != word("0") { // 0 means no limit
				r.with(key, n)
			}
		case "delay", "window":
			value := im.duration(here, v)
			d, err := time.ParseDuration(im.valueOfNode(value))
			isZero := err == nil && d <= 0 // a required param has no value yet
			if !isZero {
				r.with(key, value)
			}
			if key == "delay" && d > time.Minute { // the default of max_delay would be shorter than the delay
				r.with("max_delay", value)
			}
		default:
			im.reportUnhandled(here)
		}
	}
	if len(r.parts) > 0 {
		s.args["restart"] = r
	}
}

// noteJobRestartPolicy says how to retry a job. Translating its restart_policy would change the jobs that are deployed.
func (im *importer) noteJobRestartPolicy(s *service, at []string, policy any) {
	switch {
	case restartCondition(im.valueOf(mapOf(policy)["condition"])) == api.RestartNone:
		return // that is a job's default
	case s.isSidecar():
		return // it has no retries, and noteSidecarLosses says that it is always restarted
	case im.project.Swarm: // there is no Compose file to edit
		im.note(at, "restart_policy is left out for a job: to retry it, set retries in the playbook")
	default:
		im.note(at, "restart_policy is left out for a one-off service: to retry it, use `restart: on-failure:3` "+
			"instead")
	}
}

// restartCondition returns the condition of a restart_policy. Compose also takes the values of the key restart there
// (mapRestartPolicyCondition in its pkg/compose/create.go).
func restartCondition(condition string) text {
	switch condition {
	case "always", "unless-stopped":
		return api.RestartAny
	case "no":
		return api.RestartNone
	}
	return text(condition)
}
