package compose

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/mattn/go-shellwords"

	"orch/playbooks/compose/traefik"
)

// This file describes the project to package traefik.

// traefikProject returns the project as Traefik sees it. It is empty if it has Traefik 1, which has other labels, so
// that it stays and reads them.
func (im *importer) traefikProject() *traefik.Project {
	p := &traefik.Project{
		Name: im.project.Name, IsUse: IsUse, StackName: StackName, Note: im.note, Todo: im.routeTodo,
		Secret:  im.routeSecret,
		Resolve: func(t string) (string, bool) { return im.vars.resolve(text(t)) },
		Source:  func(t string) string { return im.vars.source(text(t)) },
		Fix:     func(at []string, t string) string { return im.fixed(at, text(t)) },
		Size: func(at []string, t string) (traefik.Value, string) {
			size := im.size(at, text(t))
			return size, im.printed(size)
		},
		Open: func(path string) *traefik.Found {
			found := im.open(path)
			if found == nil {
				return nil
			}
			seen := &traefik.Found{Dir: found.Dir, More: found.More}
			for _, f := range found.Files {
				seen.Paths, seen.Content = append(seen.Paths, f.Path), f.Content
			}
			return seen
		},
	}
	for _, s := range im.services {
		image, _, _ := strings.Cut(im.valueOf(s.node["image"]), "@")
		name, tag, _ := strings.Cut(path.Base(image), ":")
		isOfficial, isBuilt, seen := name == "traefik", s.node["build"] != nil, im.traefikService(s)
		if isOfficial || s.name == "traefik" && isBuilt ||
			s.node["command"] != nil && traefikFlag.MatchString(fmt.Sprint(s.node["command"])) {
			if major, _, _ := strings.Cut(strings.TrimPrefix(tag, "v"), "."); major == "1" {
				return &traefik.Project{}
			}
			seen.Proxy = func() *traefik.Container { return im.replaceProxy(s, !isOfficial || isBuilt) }
		}
		p.Services = append(p.Services, seen)
	}
	return p
}

// traefikFlag tells that a service runs Traefik from an image of its own.
var traefikFlag = regexp.MustCompile(`(?i)--(providers\.(docker|swarm)|entrypoints\.[\w-]+\.address)\b`)

func (im *importer) traefikService(s *service) *traefik.Service {
	owner := cmp.Or(im.byName[s.host], s)
	seen := &traefik.Service{
		Name: s.name, As: owner.as, At: s.path, IsJob: s.job,
		HasProfiles: len(s.profiles) > 0, HasLabelFile: !unset(s.node["label_file"]),
		IsReachable: !s.job && len(s.profiles)+len(owner.profiles) == 0 && owner.node["network_mode"] == nil,
		Names:       []string{s.name, string(scalar(s.node["container_name"])), string(scalar(s.node["hostname"]))},
	}
	for _, p := range append(im.pairs(below(s.path, "labels"), s.node["labels"]),
		im.pairs(below(below(s.path, "deploy"), "labels"), mapOf(s.node["deploy"])["labels"])...) {
		seen.Labels = append(seen.Labels, traefik.Label{Name: p.name, Value: string(labelValue(p)), At: p.path})
	}
	for _, network := range mapOf(s.node["networks"]) {
		for _, alias := range aliasesOn(network) {
			seen.Names = append(seen.Names, string(alias))
		}
	}
	return seen
}

// replaceProxy leaves Traefik's service out of the playbook, and returns its container.
func (im *importer) replaceProxy(s *service, isCustom bool) *traefik.Container {
	s.replaced = true
	c := &traefik.Container{
		IsCustom: isCustom, Mounts: im.proxyMounts(s), Workdir: im.current(scalar(s.node["working_dir"])),
		Binding: func(address string) (port, hidden string) { return im.binding(s, address) },
	}
	c.Env, c.EnvErr = im.proxyEnvironment(s)
	c.Command, c.CommandErr = proxyCommand(s)
	return c
}

func proxyCommand(s *service) (words []string, err error) {
	for _, key := range []string{"entrypoint", "command"} {
		if line, ok := s.node[key].(text); ok {
			split, err := shellwords.Parse(string(line))
			if err != nil {
				return nil, fmt.Errorf("its %s is invalid (%w)", key, err)
			}
			words = append(words, split...)
			continue
		}
		for _, w := range listOf(s.node[key]) {
			words = append(words, string(scalar(w)))
		}
	}
	return words, nil
}

// proxyEnvironment returns the variables of Traefik. The error says that there may be more.
func (im *importer) proxyEnvironment(s *service) (env map[string]string, incomplete error) {
	env = map[string]string{}
	for _, v := range listOf(s.node["env_file"]) {
		file, long := envFileOf(v)
		name := im.current(text(file))
		found := im.open(name)
		if found == nil || found.Dir {
			if long["required"] != false {
				incomplete = fmt.Errorf("%s is missing or can't be read", name)
			}
			continue
		}
		values := map[string]string{}
		_, err := im.project.ReadEnv(found.Files[0], string(scalar(long["format"])), values,
			func(name string) (string, bool) {
				value, ok := im.project.Values[name]
				return value, ok
			})
		incomplete = cmp.Or(incomplete, err)
		for name, value := range values {
			if !strings.ContainsFunc(value, IsUse) {
				env[name] = value
			}
		}
	}
	for _, e := range im.pairs(below(s.path, "environment"), s.node["environment"]) {
		if e.value != nil {
			env[e.name] = string(*e.value)
		} else if value, ok := im.project.Values[e.name]; ok {
			env[e.name] = value
		}
	}
	return env, incomplete
}

// proxyMounts returns the volumes, configs and secrets of Traefik's service.
func (im *importer) proxyMounts(s *service) (all []traefik.Mount) {
	inProject := func(v any) string {
		source, known := im.vars.resolve(scalar(v))
		if rest, ok := strings.CutPrefix(source+"/", im.project.Dir+"/"); ok {
			source = "./" + rest
		}
		if !known || source == "" || path.IsAbs(source) || source[0] == '~' {
			return ""
		}
		return source
	}
	for _, v := range listOf(s.node["volumes"]) {
		long, ok := v.(map[string]any)
		if !ok {
			source, rest, _ := strings.Cut(im.current(scalar(v)), ":")
			target, _, _ := strings.Cut(rest, ":")
			long = map[string]any{"source": text(source), "target": text(target)}
		}
		m := traefik.Mount{Target: path.Clean(im.current(scalar(long["target"])))}
		if source := inProject(long["source"]); long["type"] == text("bind") || strings.HasPrefix(source, ".") {
			m.Source = source
		}
		all = append(all, m)
	}
	for _, kind := range [][2]string{{"configs", "/"}, {"secrets", "/run/secrets"}} {
		for _, v := range listOf(s.node[kind[0]]) {
			long, ok := v.(map[string]any)
			if !ok {
				long = map[string]any{"source": v}
			}
			name := im.current(scalar(long["source"]))
			definition, _ := im.defined([]string{kind[0], name}).(map[string]any)
			m := traefik.Mount{Target: cmp.Or(im.current(scalar(long["target"])), name)}
			m.Source = inProject(definition["file"])
			if !path.IsAbs(m.Target) {
				m.Target = path.Join(kind[1], m.Target)
			}
			if content, known := im.vars.resolve(scalar(definition["content"])); known && content != "" {
				m.Content = &content
			}
			all = append(all, m)
		}
	}
	return all
}

// binding returns the host's port for an address of Traefik, or says why it isn't open on all of the host's addresses.
func (im *importer) binding(s *service, address string) (port, hidden string) {
	i := strings.LastIndex(address, ":")
	n, err := strconv.Atoi(address[i+1:])
	switch {
	case i < 0 || err != nil:
		return "", fmt.Sprintf("has the address %q, which orch can't read", address)
	case !isAnyAddress(address[:i]):
		return "", "listens only on " + address[:i]
	case im.current(scalar(s.node["network_mode"])) == "host":
		return address[i+1:], ""
	}
	hidden = "isn't published"
	for _, v := range listOf(s.node["ports"]) {
		long, ok := v.(map[string]any)
		if !ok {
			short, known := im.vars.resolve(scalar(v))
			if !known { // the variable may hold an address
				hidden = "may be published only on one address, depending on " + im.vars.source(scalar(v))
				continue
			}
			long = shortPort(text(short), true)
		}
		field := func(name string) string { return im.current(scalar(long[name])) }
		first, last, isRange := portRange(text(field("target")))
		switch {
		case strings.EqualFold(field("protocol"), "udp"):
		case field("target") != strconv.Itoa(n) && (!isRange || n < first || n > last):
		case isAnyAddress(field("host_ip")):
			return field("published"), ""
		default:
			hidden = "is published only on " + field("host_ip")
		}
	}
	return "", hidden
}

func isAnyAddress(ip string) bool {
	return ip == "" || ip == "0.0.0.0" || strings.Trim(ip, "[]") == "::"
}
