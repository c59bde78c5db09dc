package compose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"orch/engine/spec"
	"orch/internal/prose"
	"orch/internal/shellwords"
)

// stackName returns the name of the stack.
func (im *importer) stackName() string {
	return StackName(cmp.Or(im.options.Name, im.project.Name))
}

// projectLabel is the label of a stack that names its Compose project.
const projectLabel = spec.ComposeLabel

// stackLabels returns the labels of a stack that is run from its Compose file, or nil.
func (im *importer) stackLabels() node {
	if !im.project.Run {
		return nil
	}
	return dict{{key: text(projectLabel), value: text(StackName(im.project.Name))}}
}

// StackName returns the name of the stack that a project of this name becomes.
func StackName(name string) string {
	name = dashed(name)
	if name == "" {
		return "app"
	}
	return strings.TrimRight(truncated(name, maxNameLength), "-")
}

// playbook puts everything together.
func (im *importer) playbook() *Playbook {
	for _, v := range im.vars.all {
		if v.secret == nil && !v.isTaskAttribute {
			v.ident = im.names.pick(v.name, "param")
		}
	}
	body := append(im.declarations(), im.finalStatements()...)

	// The playbook only declares the params and secrets that it uses, which a dry run of the printer marks.
	dryRun := &printer{vars: im.vars}
	dryRun.print(body)
	params := im.params()
	p := &printer{vars: im.vars}
	p.print(slices.Concat([]statement{im.doc()}, params, im.secretStatements(), body))

	out := &Playbook{
		Name:      im.steps.stackName(),
		Text:      []byte(p.out.String()),
		Lines:     p.lines,
		Files:     im.files,
		Secrets:   im.neededSecrets(),
		Notes:     sortedNotes(slices.Concat(im.notes, UnsetVariables(im.vars.unset))),
		Params:    im.describeParams(),
		Variables: im.otherVariables(),
		Unset:     im.unset,
		Writable:  im.writable,
		Buildable: im.buildable, BuildVariables: im.buildVariables, Unsupported: im.unsupported,
	}
	for _, profile := range im.profiles {
		out.Profiles = append(out.Profiles, profile.name)
	}
	return out
}

// declarations returns the statements for the objects and the services.
func (im *importer) declarations() (all []statement) {
	for i, o := range im.declared {
		all = append(all, statement{
			comments: o.comments, name: o.ident, value: o.value, at: o.at, gap: i == 0 || o.comments != nil,
		})
	}
	for _, s := range im.orderedServices() {
		all = append(all, statement{
			comments: s.comments, name: s.ident, value: im.serviceCall(s), at: im.place(s.path), gap: true,
		})
	}
	return all
}

// finalStatements returns the call of stack(), or the lists that a module exports instead.
func (im *importer) finalStatements() []statement {
	services, jobs := im.stackLists()
	at := im.place(nil)
	if im.options.Module {
		return []statement{{name: "services", value: services, gap: true, at: at}, {name: "jobs", value: jobs, at: at}}
	}
	c := fn("stack", text(im.steps.stackName())).with("services", services).with("jobs", unlessEmpty(jobs))
	if im.options.TTL != "" {
		c.with("ttl", text(im.options.TTL))
	}
	c.with("cluster", im.cluster()).with("labels", im.steps.stackLabels())
	return []statement{{value: c, gap: true, at: at}}
}

// doc returns the playbook's own documentation.
func (im *importer) doc() statement {
	text := fmt.Sprintf("The stack %s, imported from %s.", im.steps.stackName(), prose.List(im.project.Files))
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

// orderedServices returns the services that the playbook declares, each after those that it refers to.
func (im *importer) orderedServices() (all []*service) {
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
		if !s.isSidecar() && !s.replaced {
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

func (im *importer) serviceCall(s *service) node {
	c := &call{fn: "service", wide: true, parts: []part{{value: text(s.nameInStack)}}}
	others := jobOnly
	if s.isJob {
		c.fn = "job"
		others = serviceOnly
	}
	for _, name := range argumentOrder {
		if s.args[name] != nil && !slices.Contains(others, name) {
			c.parts = append(c.parts, part{name: name, value: s.args[name], at: s.places[name]})
		}
	}
	return c
}

// stackLists returns the services and the jobs of the stack.
func (im *importer) stackLists() (services, jobs list) {
	for _, s := range im.orderedServices() {
		var value node = word(s.ident)
		if cond := s.profileCondition(); cond != nil {
			value = onlyIf(cond, value)
		}
		if s.isJob {
			jobs = append(jobs, part{value: value})
		} else {
			services = append(services, part{value: value})
		}
	}
	return services, jobs
}
