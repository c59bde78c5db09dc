package compose

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// params returns the params of the profiles and the variables that are used.
func (im *importer) params() (all []statement) {
	for _, p := range im.profiles {
		all = append(all, statement{name: p.ident, value: im.profileParam(p)})
	}
	if im.folder != nil && im.folder.printed {
		c := fn("param", text("folder")).with("default", text(im.project.Dir))
		c.with("doc", text("Folder of the Compose project on the nodes"))
		all = append(all, statement{name: im.folder.ident, value: c})
	}
	for _, v := range im.vars.all {
		if v.isParam() && v != im.folder {
			all = append(all, statement{name: v.ident, value: im.variableParam(v), at: v.at})
			im.noteVisibleSecret(v)
		}
	}
	if len(all) > 0 {
		all[0].gap = true
	}
	return all
}

func (im *importer) profileParam(p *profile) *call {
	active := im.options.Profiles
	if len(active) == 0 {
		active = im.project.Profiles
	}
	on := word("False")
	if slices.Contains(active, p.name) || slices.Contains(active, "*") {
		on = "True"
	}
	return fn("param", text(p.name)).with("default", on).with("doc", text("Run the services of the profile "+p.name))
}

func (im *importer) variableParam(v *variable) *call {
	value := im.defaultOf(v)
	if t, ok := value.(text); ok {
		value = paramDefault(t)
	}
	c := fn("param", text(v.name)).with("default", value)
	if !v.isText() && !v.hasDefault { // a default would imply the type
		c.with("type", text(v.kind))
	}
	return c.with("doc", text("For "+im.users(v)))
}

// noteVisibleSecret warns of a param that looks like a secret.
func (im *importer) noteVisibleSecret(v *variable) {
	hasHarmlessDefault := v.hasDefault && isPlainValue(string(v.value))
	isSuspect := isSecretName(v.name) && !hasHarmlessDefault
	if isSuspect || credentials.MatchString(string(v.value)) {
		im.notes = append(im.notes, Note{Place: v.at, Text: v.name + " is a param, which plans and releases " +
			"show: only a variable in environment or in a command becomes a secret"})
	}
}

// defaultOf returns the default of a variable's param, or nil if it is required.
func (im *importer) defaultOf(v *variable) node {
	switch {
	case v.defaultsToNone:
		return word("None")
	case !v.hasDefault:
		return nil
	case v.kind == "int":
		n, _ := strconv.Atoi(strings.TrimSpace(string(v.value))) // mayBe has checked it
		return number(n)
	case v.kind == "float":
		return im.float(nil, v.value)
	case v.kind == "duration":
		return im.duration(nil, v.value)
	case v.kind == "size":
		if n, err := sizeOf(string(v.value)); err == nil {
			return text(fmt.Sprint(n))
		}
	}
	return v.value
}

// users names the services that use a variable.
func (im *importer) users(v *variable) string {
	if len(v.users) == 0 {
		return "the stack"
	}
	return shortList(v.users, "other services")
}

// describeParams returns Playbook.Params.
func (im *importer) describeParams() (all []Param) {
	for _, v := range im.vars.all {
		if !v.isParam() {
			continue
		}
		// Only the project's own variables are ever settled, unlike added params such as web_image and folder.
		param := Param{Name: v.name, Required: !v.hasDefault, Kind: v.kind, Variable: v.settled}
		if value := im.defaultOf(v); value != nil && !v.defaultsToNone {
			param.Default = fmt.Sprint(value)
		}
		all = append(all, param)
	}
	return all
}

// otherVariables returns Playbook.Variables.
func (im *importer) otherVariables() (names []string) {
	isOther := maps.Clone(im.vars.substituted)
	for _, v := range im.vars.all {
		isOther[v.name] = !v.isTaskAttribute && !v.isParam()
	}
	for _, name := range slices.Sorted(maps.Keys(isOther)) {
		if isOther[name] {
			names = append(names, name)
		}
	}
	return names
}

// Examples returns values for the required params, to evaluate the playbook before anybody has set them.
func (p *Playbook) Examples() map[string]any {
	all := map[string]any{}
	for i, param := range p.Params {
		if !param.Required {
			continue
		}
		switch param.Kind {
		case "int":
			all[param.Name] = 20000 + i // it may be a published port, which must differ from the others
		case "float":
			all[param.Name] = 1.0
		case "size":
			all[param.Name] = "64Mi"
		case "duration":
			all[param.Name] = "1m"
		case "path":
			all[param.Name] = "/example"
		default:
			all[param.Name] = "example"
		}
	}
	return all
}
