package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// stack returns the name of the stack.
func (im *importer) stack() string {
	if im.keepsFormerName() {
		return im.options.Target.Stack.Name
	}
	return StackName(cmp.Or(im.options.Name, im.project.Name))
}

// projectLabel is the label of a stack that names its Compose project. Earlier versions of orch didn't set it.
const projectLabel = spec.ComposeLabel

// keepsFormerName reports whether the project is deployed under its FormerName, which is not its Name.
func (im *importer) keepsFormerName() bool {
	deployed := im.options.Target.Stack.GetName()
	return im.project.Run && deployed == StackName(im.project.FormerName) && deployed != StackName(im.project.Name)
}

// IsOtherProject reports whether a deployed stack is known to be that of another project than the one for stack name.
func IsOtherProject(deployed *api.StackSpec, name string) bool {
	project := deployed.GetLabels()[projectLabel]
	return project != "" && project != name
}

// StackName returns the name of the stack that a project of this name becomes.
func StackName(name string) string {
	if name = strings.Trim(invalid.ReplaceAllString(strings.ToLower(name), "-"), "-"); name == "" {
		return "app"
	}
	return strings.TrimRight(name[:min(len(name), 63)], "-")
}

// playbook puts everything together.
func (im *importer) playbook() *Playbook {
	for _, v := range im.vars.all {
		if v.secret == nil && !v.task {
			v.ident = im.names.pick(v.name, "param")
		}
	}
	if im.keepsFormerName() {
		im.note([]string{"name"}, "the stack keeps the name %s, under which it is deployed; to deploy another one, "+
			"set COMPOSE_PROJECT_NAME=%s in .env", im.stack(), im.project.Name)
	}
	var body []statement
	for i, o := range im.made {
		body = append(body, statement{
			comments: o.comments, name: o.ident, value: o.value, at: o.at, gap: i == 0 || o.comments != nil,
		})
	}
	for _, s := range im.ordered() {
		body = append(body, statement{
			comments: s.comments, name: s.ident, value: im.call(s), at: im.place(s.path), gap: true,
		})
	}
	services, jobs := im.lists()
	if im.options.Module {
		body = append(body, statement{name: "services", value: services, gap: true, at: im.place(nil)},
			statement{name: "jobs", value: jobs, at: im.place(nil)})
	} else {
		c := fn("stack", text(im.stack())).with("services", services).with("jobs", unlessEmpty(jobs))
		if im.options.TTL != "" {
			c.with("ttl", text(im.options.TTL))
		}
		c.with("labels", im.stackLabels())
		body = append(body, statement{value: c, gap: true, at: im.place(nil)})
	}

	dry := &printer{vars: im.vars} // finds the variables and secrets that are used
	dry.print(body)
	params := im.params()
	head := append([]statement{im.doc()}, params...)
	p := &printer{vars: im.vars}
	p.print(append(append(head, im.secretStatements()...), body...))

	out := &Playbook{
		Name: im.stack(), Text: []byte(p.out.String()), Lines: p.lines, Files: im.files, Secrets: im.neededSecrets(),
		Notes: sortedNotes(append(im.notes, UnsetVariables(im.vars.unset)...)), Unset: im.unset,
		Writable:  im.writable,
		Buildable: im.buildable,
	}
	for _, p := range im.profiles {
		out.Profiles = append(out.Profiles, p.name)
	}
	others := maps.Clone(im.vars.fixed)
	for _, v := range im.vars.all {
		if others[v.name] = !v.task; v.printed && v.secret == nil && !v.task {
			out.Params = append(out.Params, Param{Name: v.name, Required: !v.has, Kind: v.kind, Variable: v.settled})
			if value := im.defaultOf(v); value != nil && !v.none {
				out.Params[len(out.Params)-1].Default = fmt.Sprint(value)
			}
			others[v.name] = false
		}
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if others[name] {
			out.Variables = append(out.Variables, name)
		}
	}
	return out
}

// doc returns the playbook's own documentation.
func (im *importer) doc() statement {
	text := fmt.Sprintf("The stack %s, imported from %s.", im.stack(), prose.List(im.project.Files))
	var create []string
	for _, s := range im.secrets.all {
		if s.printed && !im.ownsSecrets() {
			from := "-"
			if s.file != "" {
				from = shellwords.Quote(s.file)
			}
			create = append(create, "    orch secret create "+s.name+" "+from)
		}
	}
	if len(create) > 0 {
		text += "\n\nCreate its secrets first, from a file or from standard input:\n\n" +
			strings.Join(create, "\n") + "\n"
	}
	return statement{value: word(`"""` + strings.ReplaceAll(text, `\`, `\\`) + `"""`), at: im.place(nil)}
}

// params returns the params of the profiles and the variables that are used.
func (im *importer) params() (all []statement) {
	for _, p := range im.profiles {
		on, wanted := word("False"), im.options.Profiles
		if len(wanted) == 0 {
			wanted = im.project.Profiles
		}
		if slices.Contains(wanted, p.name) || slices.Contains(wanted, "*") {
			on = "True"
		}
		all = append(all, statement{name: p.ident, gap: len(all) == 0, value: fn("param", text(p.name)).
			with("default", on).with("doc", text("Run the services of the profile "+p.name))})
	}
	if im.folder != nil && im.folder.printed {
		all = append(all, statement{name: im.folder.ident, gap: len(all) == 0, value: fn("param", text("folder")).
			with("default", text(im.project.Dir)).with("doc", text("Folder of the Compose project on the nodes"))})
	}
	for _, v := range im.vars.all {
		if !v.printed || v.secret != nil || v.task || v == im.folder {
			continue
		}
		value := im.defaultOf(v)
		if t, ok := value.(text); ok {
			value = paramDefault(t)
		}
		c := fn("param", text(v.name)).with("default", value)
		if !v.isText() && !v.has {
			c.with("type", text(v.kind))
		}
		if s := string(v.value); secretive(v.name) && !(v.has && plainValue(s)) || credentials.MatchString(s) {
			im.notes = append(im.notes, Note{Place: v.at, Text: v.name + " is a param, which plans and releases " +
				"show: only a variable in environment or in a command becomes a secret"})
		}
		c.with("doc", text("For "+im.users(v)))
		all = append(all, statement{name: v.ident, value: c, at: v.at, gap: len(all) == 0})
	}
	return all
}

// defaultOf returns the default of a variable's param, or nil if it is required.
func (im *importer) defaultOf(v *variable) node {
	switch {
	case v.none:
		return word("None")
	case !v.has:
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
	return several(v.users, "other services")
}

// several returns at most four words as text: a, b, c and 5 others.
func several(words []string, others string) string {
	if n := len(words); n > 4 {
		return fmt.Sprintf("%s and %d %s", strings.Join(words[:3], ", "), n-3, others)
	}
	return prose.List(words)
}

// ordered returns the services that the playbook declares, each after those that it refers to.
func (im *importer) ordered() (all []*service) {
	done := map[string]bool{}
	var add func(s *service)
	add = func(s *service) {
		if s == nil || done[s.name] {
			return
		}
		done[s.name] = true
		for _, name := range s.needs {
			add(im.byName[name])
		}
		if s.host == "" && !s.replaced {
			all = append(all, s)
		}
	}
	for _, s := range im.services {
		add(s)
	}
	return all
}

// jobOnly and serviceOnly are the arguments that only one of job() and service() has.
var (
	serviceOnly = strings.Fields(`mode replicas ports routes aliases health restart spread max_per_node update
		rollback`)
	jobOnly = strings.Fields("completions retries")
)

func (im *importer) call(s *service) node {
	c := &call{fn: "service", wide: true, parts: []part{{value: text(s.as)}}}
	others := jobOnly
	if s.job {
		c.fn, others = "job", serviceOnly
	}
	for _, name := range order {
		if s.args[name] != nil && !slices.Contains(others, name) {
			c.parts = append(c.parts, part{name: name, value: s.args[name], at: s.places[name]})
		}
	}
	return c
}

// lists returns the services and the jobs of the stack.
func (im *importer) lists() (services, jobs list) {
	for _, s := range im.ordered() {
		var value node = word(s.ident)
		if cond := s.runs(); cond != nil {
			value = onlyIf(cond, value)
		}
		if s.job {
			jobs = append(jobs, part{value: value})
		} else {
			services = append(services, part{value: value})
		}
	}
	return services, jobs
}

// unusedObjects makes notes of what no service uses.
func (im *importer) unusedObjects() {
	for _, kind := range []string{"networks", "volumes", "secrets", "configs"} {
		for _, name := range im.sorted([]string{kind}, mapOf(im.model[kind])) {
			one := strings.TrimSuffix(kind, "s")
			used := im.objects[one+" "+name] != nil || im.objects["used "+one+" "+name] != nil
			if !used && !(kind == "networks" && name == "default") {
				im.note([]string{kind, name}, "%s %s is left out: no service uses it", one, name)
			}
		}
	}
}

// Examples returns values for the required params, to evaluate the playbook before anybody has set them.
func (p *Playbook) Examples() map[string]any {
	all := map[string]any{}
	for i, x := range p.Params {
		if !x.Required {
			continue
		}
		all[x.Name] = map[string]any{
			"int": 20000 + i, "float": 1.0, "size": "64Mi", "duration": "1m", "path": "/example",
		}[x.Kind]
		if all[x.Name] == nil {
			all[x.Name] = "example"
		}
	}
	return all
}
