package compose

import "fmt"

// readEnvironment fills in env: the variables of env_file, and then those of environment, which win.
func (im *importer) readEnvironment(s *service) {
	own := im.environmentOf(s)
	parts := im.readEnvFiles(s, own)
	if d := im.steps.ownEnvironment(s, own); len(d) > 0 {
		parts = append(parts, d)
	}
	parts = joinLastDicts(parts)
	if len(parts) == 1 {
		s.args["env"] = parts[0]
	} else if len(parts) > 1 {
		s.args["env"] = parts
	}
}

// joinLastDicts writes {A} | {B} at the end of a sum as one dict, which is easier to read. The dict of a shared
// env_file is a variable, so it stays.
func joinLastDicts(parts sum) sum {
	n := len(parts)
	if n < 2 {
		return parts
	}
	left, isLeftDict := parts[n-2].(dict)
	right, isRightDict := parts[n-1].(dict)
	if !isLeftDict || !isRightDict {
		return parts
	}
	return append(parts[:n-2], lastOfEach(append(left, right...)))
}

// envEntries returns variables of a service as a dict. site says where they are written; its key is ignored.
func (im *importer) envEntries(s *service, site envSite, all []pair) (d dict) {
	for _, p := range all {
		if p.name == "" {
			continue
		}
		if p.value == nil {
			// The name has no value, as in `environment: [DB_HOST]`. It usually becomes a param, a secret or None,
			// which leaves no literal text for the steps below. As with a param for ${DB_HOST}, a fixed address in its
			// value is neither replaced nor reported. That holds even if fromShell substitutes the value.
			d = append(d, part{key: text(p.name), value: im.fromShell(s, p), at: im.place(p.path)})
			continue
		}
		value := im.replaceAddresses(p.name, *p.value)
		if value != *p.value {
			im.note(p.path, "%s has a service's name instead of its fixed address, as orch chooses addresses", p.name)
		}
		site.key = p.name
		value = im.steps.envValue(site, p, value)
		d = append(d, im.envEntry(s, p, value))
	}
	return lastOfEach(d)
}

// envValue returns the value of a variable with secrets instead of its passwords.
func (im *importer) envValue(site envSite, p pair, value text) text {
	return im.hidePasswords(site, value, im.place(p.path))
}

// envEntry returns the entry for a variable, given its translated value.
func (im *importer) envEntry(s *service, p pair, value text) part {
	im.noteAddressesIn(s, p.name, value, p.path)
	entry := part{key: text(p.name), value: value, at: im.place(p.path)}
	// An optional password, such as ${SMTP_PASSWORD:-}, is a param, because a secret has to exist.
	if im.isEmptyParam(value) && isSecretName(p.name) && !im.options.Deploy {
		name := im.externalName("", p.name)
		entry.comments = []string{fmt.Sprintf("Once you need it: secret(%q, external = True)", name)}
	}
	return entry
}

func (im *importer) isEmptyParam(t text) bool {
	u := im.vars.only(t)
	if u == nil || u.v.secret != nil {
		return false
	}
	return u.v.hasDefault && u.value() == ""
}

// environmentOf returns what a service has under the key environment.
func (im *importer) environmentOf(s *service) []pair {
	at := below(s.path, "environment")
	return im.pairs(at, s.keys["environment"])
}

// ownEnvironment returns the dict for the variables that a service sets itself, without env_file.
func (im *importer) ownEnvironment(s *service, own []pair) dict {
	return im.envEntries(s, s.site(""), own)
}

// lastOfEach returns a dict in which later entries have replaced earlier ones with the same key.
func lastOfEach(all dict) (unique dict) {
	at := map[node]int{}
	for _, p := range all {
		if i, seen := at[p.key]; seen {
			unique[i] = p
		} else {
			at[p.key] = len(unique)
			unique = append(unique, p)
		}
	}
	return unique
}

// fromShell returns what stands for a name without a value, for which Compose reads the project's variable.
func (im *importer) fromShell(s *service, p pair) node {
	at := im.place(p.path)
	v := im.vars.named(p.name, at)
	v.usedBy(s.name)
	if t, isSecret := im.steps.secretFromShell(s, p); isSecret {
		return t
	}
	if im.adoptParam(v) {
		return im.use(use{v: v})
	}
	if value, isSet := im.vars.values[p.name]; isSet {
		im.recordSubstitution(Substituted{Use: Use{Name: p.name, Value: value}, Place: at})
		return im.fillTemplates(value, p.path)
	}
	// The default of another use, as in ${NAME:-1}, doesn't apply here, so the container doesn't get the variable.
	// A param can't reach this use either, which partialParams has to know. recordSubstitution would also note that the
	// playbook has the variable's value, but there is none.
	im.vars.substituted[p.name] = true
	return word("None")
}

// secretFromShell returns the secret for a name without a value, if the project's variable is one.
func (im *importer) secretFromShell(s *service, p pair) (text, bool) {
	if isBuild(p.path) {
		return "", false // the arguments of a build can't have secrets
	}
	return im.secretVariable(p.name, s.site(p.name).sites(), im.place(p.path))
}

// adoptParam reports whether a variable's param can stand for a name without a value, as in `environment: [DEBUG]`, and
// if so prepares it. The param's default must give the container what Compose would. It doesn't if DEBUG is unset and
// ${DEBUG:-1} elsewhere has made 1 the default.
//
// settleVariables has already seen the uses such as ${DEBUG} in all services, so those choose the default wherever they
// stand. Names without a value all ask for the same default, so it doesn't matter which of them comes first.
//
// Setting asText keeps a later `mem_limit: ${MEM}` from respelling the default 512m as 512Mi, which the container would
// see. If that use was read first, the default already differs from the value, and the param isn't adopted.
func (im *importer) adoptParam(v *variable) bool {
	value, isSet := im.vars.values[v.name]
	if im.vars.notParams[v.name] || v.secret != nil {
		return false
	}
	if swarmField.MatchString(value) {
		return false // a template in the value of a param wouldn't be filled in
	}
	if !v.settled { // no other use has chosen a default
		v.value = text(value)
		v.hasDefault = true
		v.defaultsToNone = !isSet // None leaves the variable out of the container, as Compose does
		v.asText = true
		v.settled = true
		return true
	}
	if !v.hasDefault {
		return true // a required param has no default that could be wrong here, or that asText would protect
	}
	hasSameDefault := isSet && fmt.Sprint(im.defaultOf(v)) == value
	if v.defaultsToNone || hasSameDefault {
		v.asText = true
		return true
	}
	return false
}
