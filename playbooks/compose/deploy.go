package compose

import (
	"strings"

	"orch/internal/lazyregexp"
)

// readDeploy reads deploy, whose parts are arguments of their own in orch.
func (im *importer) readDeploy(s *service, at []string, v any) {
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "mode":
			im.readDeployMode(s, here, im.substitute(here, v))
		case "replicas":
			if s.isJob {
				s.args["completions"] = im.int(here, v)
			} else {
				s.args["replicas"] = im.int(here, v)
			}
		case "labels":
			s.labels = append(s.labels, im.pairs(here, v)...)
		case "placement":
			im.readPlacement(s, here, v)
		case "restart_policy":
			im.readRestartPolicy(s, here, v)
		case "update_config", "rollback_config":
			if !s.isJob {
				s.args[strings.TrimSuffix(key, "_config")] = im.rollout(here, v)
			}
		case "resources":
			for key, v := range im.supportedKeys(here, v) {
				for name, v := range im.supportedKeys(below(here, key), v) {
					im.readResource(s, key+"."+name, below(below(here, key), name), v)
				}
			}
		default:
			im.reportUnhandled(here)
		}
	}
	if s.args["mode"] != nil { // a global service has a task on each node
		delete(s.args, "replicas")
	}
}

func (im *importer) readDeployMode(s *service, at []string, name string) {
	switch name {
	case "global":
		s.args["mode"] = text("global")
	case "replicated", "replicated-job":
		return // that is the default, and findJobs has marked the job
	default:
		im.refuse(at, "orch has no mode %q: use replicated, global or replicated-job", name)
	}
}

func (im *importer) readPlacement(s *service, at []string, v any) {
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "constraints":
			for _, x := range listOf(v) {
				s.add("constraints", constraint(im.substitute(here, x)), im.place(here))
			}
		case "preferences":
			for _, x := range listOf(v) {
				for key, v := range im.supportedKeys(here, x) {
					spread := strings.ReplaceAll(im.substitute(below(here, key), v), "engine.labels.", "node.labels.")
					s.add("spread", text(spread), im.place(here))
				}
			}
		case "max_replicas_per_node":
			s.args["max_per_node"] = im.int(here, v)
		default:
			im.reportUnhandled(here)
		}
	}
}

var comparison = lazyregexp.New(`\s*(==|!=)\s*`)

// constraint returns a constraint of Swarm with orch's names for attributes, and with spaces around its operator.
func constraint(swarm string) text {
	renamed := strings.NewReplacer("node.platform.", "node.", "engine.labels.", "node.labels.").Replace(swarm)
	return text(comparison.ReplaceAllString(renamed, " $1 "))
}

func (im *importer) rollout(at []string, v any) node {
	r := fn("rollout")
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "parallelism":
			n := im.int(here, v)
			if n == word("0") { // Swarm then updates all tasks at once
				n = text("100%")
			}
			r.with(key, n)
		case "delay", "monitor":
			r.with(key, im.duration(here, v))
		case "max_failure_ratio":
			r.with(key, im.float(here, v))
		case "order":
			r.with(key, scalar(v))
		case "failure_action":
			r.with("on_failure", scalar(v))
		default:
			im.reportUnhandled(here)
		}
	}
	if len(r.parts) == 0 {
		return nil
	}
	return r
}

func (im *importer) readLogging(s *service, at []string, v any) {
	d := dict{{key: text("driver"), value: text("json-file")}} // Docker's default
	for key, v := range im.supportedKeys(at, v) {
		here := below(at, key)
		switch key {
		case "driver":
			d[0].value = scalar(v)
		case "options":
			if options := im.dict(here, v); options != nil { // all of them may be null
				d = append(d, part{key: text(key), value: options})
			}
		default:
			im.reportUnhandled(here)
		}
	}
	s.args["log"] = d
}

// readPlatform reads OS/ARCHITECTURE[/VARIANT].
func (im *importer) readPlatform(s *service, at []string, v any) {
	parts := strings.Split(im.substitute(at, v), "/")
	if len(parts) < 2 {
		return // a single word may be a system or an architecture
	}
	if parts[0] != "linux" {
		im.todo(at, "tasks run on Linux: use an image for it, not for %s", strings.Join(parts, "/"))
	} else {
		s.add("constraints", text("node.arch == "+parts[1]), im.place(at))
	}
}
