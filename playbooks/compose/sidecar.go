package compose

import (
	"path"
	"slices"
	"strconv"
	"strings"
)

// taskArgs are the arguments that a sidecar adds to those of its service.
var taskArgs = strings.Fields("mounts secrets configs ports routes constraints")

// sidecarArgs are the arguments that a sidecar has itself.
var sidecarArgs = strings.Fields("image entrypoint command env user workdir resources health stop_signal stop_grace")

// moveSidecars moves the services that share the network of another one into that.
func (im *importer) moveSidecars() {
	mounts := map[mountPlace]mounted{}
	for _, s := range im.services {
		if !s.isSidecar() {
			continue
		}
		main := im.byName[s.sidecarOf]
		if main == nil || main == s {
			continue // readNetworkMode has reported it
		}
		if main.isSidecar() {
			im.problem(below(s.path, "network_mode"), "%s shares the network of %s, which shares that of %s: name %s",
				s.name, main.name, main.sidecarOf, main.sidecarOf)
			continue
		}
		c := sidecarCall(s)
		runs := im.steps.sidecarCondition(s)
		for _, name := range taskArgs {
			if l := s.lists[name]; len(l) > 0 {
				main.args[name] = im.merged(main.args[name], l, runs)
			}
		}
		// A sidecar with a profile may never run, so its conflicts don't fail the import.
		if s.profileCondition() == nil {
			im.checkSidecarMounts(s, main, mounts)
		}
		im.noteSidecarLosses(s, main)
		main.args["sidecars"] = im.merged(main.args["sidecars"],
			list{{value: c, comments: s.comments, at: im.place(s.path)}}, runs)
	}
}

func sidecarCall(s *service) *call {
	c := &call{fn: "sidecar", wide: true, parts: []part{{value: text(s.nameInStack)}}}
	for _, name := range argumentOrder {
		if s.args[name] != nil && slices.Contains(sidecarArgs, name) {
			c.parts = append(c.parts, part{name: name, value: s.args[name], at: s.places[name]})
		}
	}
	return c.with("start", text("after")) // Compose also starts the owner of the network first
}

// checkSidecarMounts reports paths at which a sidecar and the rest of its task mount different things. mounts has those
// of the task so far.
func (im *importer) checkSidecarMounts(s, main *service, mounts map[mountPlace]mounted) {
	for _, one := range []*service{main, s} {
		for i, x := range listOf(one.keys["volumes"]) {
			m := im.parseMount(one, x)
			other, taken := mounts[m.place]
			if !taken {
				mounts[m.place] = m
				continue
			}
			differs := path.Clean(other.value) != path.Clean(m.value) || other.readOnly != m.readOnly
			if one == s && differs { // the main service's mounts are only recorded
				im.problem(below(below(s.path, "volumes"), strconv.Itoa(i)), "%s and %s have different mounts at "+
					"%s, but services that share a network also share their mounts: change one of the paths",
					other.owner, s.name, m.place.target)
			}
		}
	}
}

// merged adds the elements that a list doesn't have yet. They count only while cond holds, unless that is nil.
func (im *importer) merged(n node, more list, cond node) list {
	all, _ := n.(list)
	for _, x := range more {
		i := slices.IndexFunc(all, func(y part) bool {
			if c, ok := y.value.(condition); ok {
				y.value = c.yes
			}
			return im.printed(y.value) == im.printed(x.value)
		})
		hasComments := im.printed(x.value) == "" // such elements can't be compared
		if i < 0 || hasComments {
			if cond != nil {
				x.value = onlyIf(cond, x.value)
			}
			all = append(all, x)
			continue
		}
		// Several programs of the task have the element, so it counts while any of them runs.
		old, isConditional := all[i].value.(condition)
		if !isConditional {
			continue
		}
		if cond == nil {
			all[i].value = x.value
		} else if old.cond != cond {
			all[i].value = onlyIf(word(im.printed(old.cond)+" or "+im.printed(cond)), x.value)
		}
	}
	return all
}

// noteSidecarLosses makes a note of all that is different for s as a sidecar of another service.
func (im *importer) noteSidecarLosses(s, main *service) {
	var lost []string
	for _, name := range argumentOrder {
		if s.args[name] == nil || slices.Contains(sidecarArgs, name) || slices.Contains(taskArgs, name) {
			continue
		}
		switch name {
		case "networks", "aliases", "depends_on":
			continue // the main service's apply; the notes about dependencies follow below
		case "restart":
			im.note(s.path, "a sidecar is restarted whenever it exits, also with exit code 0")
		case "pull":
			if im.printed(s.args[name]) != im.printed(main.args[name]) {
				lost = append(lost, name)
			}
		default:
			lost = append(lost, name)
		}
	}
	if len(lost) > 0 {
		im.todo(s.path, "it shares the network of %s, so it is a sidecar, which runs without its own %s",
			main.name, strings.Join(lost, ", "))
	}
	if s.isJob {
		im.refuse(s.path, "it is meant to run to completion, but a sidecar of %s is restarted whenever it exits: "+
			"remove its network_mode, and let it reach %[1]s by name", main.name)
	}
	if main.args["mounts"] != nil || main.args["secrets"] != nil || main.args["configs"] != nil {
		im.note(s.path, "%s and its sidecars have each other's mounts, secret files and configs", main.name)
	}
	if check, ok := s.args["health"].(*call); ok && check.fn == "health.cmd" {
		im.note(below(s.path, "healthcheck"), "while a sidecar is unhealthy, %s gets no traffic, and the sidecar is "+
			"restarted", main.name)
	}
	if how := mapOf(s.keys["depends_on"])[main.name]; mapOf(how)["condition"] == text("service_healthy") {
		im.note(below(s.path, "depends_on"), "a sidecar starts once %s is running, even if it isn't healthy yet",
			main.name)
	}
	for _, name := range s.needs {
		if name != main.name && !slices.Contains(main.needs, name) {
			im.note(below(s.path, "depends_on"), "a sidecar of %s doesn't wait for %s", main.name, name)
		}
	}
}

// sidecarCondition returns the condition under which a task has a sidecar and its mounts, or nil if it always does.
func (im *importer) sidecarCondition(s *service) node { return s.profileCondition() }
