package compose

import (
	"fmt"
	"slices"
)

// environment fills in env: the variables of env_file, and then those of environment, which win.
func (im *importer) environment(s *service) {
	own := im.pairs(below(s.path, "environment"), s.node["environment"])
	parts := im.readEnvFiles(s, own)
	if d := im.entries(s, s.site(""), append(s.shellEnv, own...)); len(d) > 0 {
		parts = append(parts, d)
	}
	if n := len(parts); n > 1 { // a file of this service alone needs no dict of its own
		first, isDict := parts[n-2].(dict)
		if last, also := parts[n-1].(dict); isDict && also {
			parts = append(parts[:n-2], lastOfEach(append(first, last...)))
		}
	}
	if len(parts) == 1 {
		s.args["env"] = parts[0]
	} else if len(parts) > 1 {
		s.args["env"] = parts
	}
}

// entries returns variables of a service as a dict. at has all but the key.
func (im *importer) entries(s *service, at envSite, all []pair) (d dict) {
	for _, p := range all {
		if p.name == "" {
			continue
		}
		entry := part{key: text(p.name), at: im.place(p.path)}
		if p.value == nil {
			entry.value = im.fromShell(s, p)
			if value, isText := entry.value.(text); isText {
				im.noteCredential(p, value)
			}
			d = append(d, entry)
			continue
		}
		value := im.hosts(p.name, *p.value)
		if value != *p.value {
			im.note(p.path, "%s has a service's name instead of its fixed address, as orch chooses addresses", p.name)
		}
		at.key = p.name
		if slices.ContainsFunc(at.services, func(name string) bool { return im.earlier(name) != nil }) {
			value = im.earlierHosts(p.name, value)
		}
		value = im.hidden(at, value, entry.at)
		im.noteCredential(p, value)
		t := im.revealed(s, value)
		im.addresses(s, p.name, t, p.path)
		if u := im.vars.only(t); u != nil && u.v.secret == nil && secretive(p.name) && u.v.has && u.value() == "" &&
			!im.options.Deploy {
			name := im.externalName("", p.name)
			entry.comments = []string{fmt.Sprintf("Once you need it: secret(%q, external = True)", name)}
		}
		entry.value = t
		d = append(d, entry)
	}
	return lastOfEach(d)
}

// lastOfEach returns a dict in which later entries have replaced earlier ones with the same key.
func lastOfEach(all dict) (unique dict) {
	at := map[node]int{}
	for _, p := range all {
		if i, seen := at[p.key]; seen {
			unique[i] = p
		} else {
			at[p.key], unique = len(unique), append(unique, p)
		}
	}
	return unique
}

// fromShell returns what stands for a name without a value, for which Compose reads the project's variable.
func (im *importer) fromShell(s *service, p pair) node {
	value, set := im.vars.values[p.name]
	v, at := im.vars.named(p.name, im.place(p.path)), im.place(p.path)
	v.usedBy(s.name)
	if !isBuild(p.path) {
		if t, ok := im.secretVariable(p.name, s.site(p.name).sites(), at); ok {
			return im.revealed(s, t)
		}
	}
	isParam := !im.vars.pinned[p.name] && v.secret == nil && !swarmField.MatchString(value)
	switch {
	case isParam && !v.settled:
		v.value, v.has, v.none, v.asText, v.settled = text(value), true, !set, true, true
	case isParam && (v.none || set && v.has && fmt.Sprint(im.defaultOf(v)) == value):
		v.asText = true
	case isParam && !v.has: // it is required
	case set:
		im.substituted(Substituted{Use: Use{Name: p.name, Value: value}, Place: at})
		return im.fillTemplates(value, p.path)
	default: // the default of another use is not for this one
		im.vars.fixed[p.name] = true
		return word("None")
	}
	return im.use(use{v: v})
}
