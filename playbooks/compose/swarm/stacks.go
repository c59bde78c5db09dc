package swarm

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/playbooks/compose"
)

const namespace = "com.docker.stack.namespace"

// converter converts one stack.
type converter struct {
	*Stack
	all      *Cluster
	services map[string]any
	networks map[string]any
	volumes  map[string]any
	configs  map[string]any
	secrets  map[string]any
	contents map[string][]byte // of configs, by path
}

// Stacks returns the stacks of a Swarm, sorted by name.
func Stacks(c *Cluster) []*Stack {
	byName := map[string][]map[string]any{}
	for _, s := range c.Services {
		byName[stackOf(s)] = append(byName[stackOf(s)], s)
	}
	var all []*Stack
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		x := &converter{
			Stack: &Stack{Name: name}, all: c, contents: map[string][]byte{},
			services: map[string]any{}, networks: map[string]any{}, volumes: map[string]any{},
			configs: map[string]any{}, secrets: map[string]any{},
		}
		services := byName[name]
		slices.SortFunc(services, func(a, b map[string]any) int { return cmp.Compare(nameOf(a), nameOf(b)) })
		for _, s := range services {
			x.service(s)
		}
		x.Project = &compose.Project{
			Name: name, Dir: "/", Files: []string{source}, Open: x.open, Swarm: true,
			Model: map[string]any{
				"services": x.services, "networks": x.networks, "volumes": x.volumes, "configs": x.configs,
				"secrets":         x.secrets,
				"x-orch-verbatim": false, // Swarm fills in templates
			},
		}
		all = append(all, x.Stack)
	}
	return all
}

func (x *converter) open(file string) *compose.Found {
	file = path.Clean(file)
	if content, ok := x.contents[file]; ok {
		return &compose.Found{Files: []compose.File{{Path: file, Content: content}}}
	}
	return nil
}

func (x *converter) note(service, format string, args ...any) {
	x.Notes = append(x.Notes, compose.Note{
		Place: compose.Place{File: source}, Text: service + ": " + fmt.Sprintf(format, args...),
	})
}

// short returns the name in the stack of something that belongs to it: shop_web is web.
func (x *converter) short(name string) string { return strings.TrimPrefix(name, x.Name+"_") }

// config adds the content of a config to the project as a file.
func (x *converter) config(service, id, name string) {
	for _, c := range x.all.Configs {
		if c["ID"] != id {
			continue
		}
		content, err := base64.StdEncoding.DecodeString(field[string](c, "Spec", "Data"))
		if err != nil {
			x.note(service, "the config %s has no readable content", name)
		}
		if !isEmpty(field[any](c, "Spec", "Templating")) {
			x.note(service, "the config %s is a template of Docker: write it with config(template = ...)", name)
		}
		file := path.Join("configs", x.short(name))
		x.contents[file] = content
		x.configs[x.short(name)] = map[string]any{"file": "./" + file}
	}
}

// network returns the name in the project of a network, given by id or name.
func (x *converter) network(target string) string {
	for _, n := range x.all.Networks {
		name, _ := n["Name"].(string)
		if n["Id"] != target && name != target {
			continue
		}
		creator := field[string](n, "Labels", namespace)
		local := map[string]any{}
		if internal, _ := n["Internal"].(bool); internal {
			local["internal"] = true
		}
		switch owner := x.owner(n); {
		case creator == x.Name: // `docker stack deploy` has created it for this stack
			name = x.short(name)
		case owner != x.Name: // another playbook declares it, and has to be deployed first
			if !slices.Contains(x.After, owner) {
				x.After = append(x.After, owner)
			}
			shared := compose.StackName(owner) + "/" + strings.TrimPrefix(name, creator+"_")
			x.networks[name] = map[string]any{"external": true, "name": shared}
			return name
		}
		if x.isShared(n) {
			local["attachable"] = true
		}
		x.networks[name] = local
		return name
	}
	return target
}

// owner returns the stack whose playbook declares a network. That is the stack that has created it. For a network from
// `docker network create`, it is the alphabetically first of its users, so that all stacks agree.
func (x *converter) owner(network map[string]any) string {
	if creator := field[string](network, "Labels", namespace); creator != "" {
		return creator
	}
	return slices.Min(append(x.users(network), x.Name))
}

func (x *converter) isShared(network map[string]any) bool { return len(x.users(network)) > 1 }

// users returns the stacks whose services are on a network, sorted.
func (x *converter) users(network map[string]any) []string {
	found := map[string]bool{}
	for _, s := range x.all.Services {
		for _, target := range attached(s) {
			if target == network["Id"] || target == network["Name"] {
				found[stackOf(s)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// attached returns the networks of a service, by id or name.
func attached(service map[string]any) (targets []any) {
	current := field[[]any](service, "Spec", "TaskTemplate", "Networks")
	for _, n := range slices.Concat(current, field[[]any](service, "Spec", "Networks")) { // those of older clients
		targets = append(targets, field[any](n, "Target"))
	}
	return targets
}

func nameOf(service map[string]any) string { return field[string](service, "Spec", "Name") }

// stackOf returns the name of a service's stack, or Alone.
func stackOf(service map[string]any) string {
	return cmp.Or(field[string](service, "Spec", "Labels", namespace), Alone)
}
