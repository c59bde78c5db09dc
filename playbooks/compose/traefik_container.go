package compose

import (
	"cmp"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/mattn/go-shellwords"

	"orch/playbooks/compose/traefik"
)

// This file describes the container of Traefik itself, in which package traefik looks for its configuration.

// replaceProxy leaves Traefik's service out of the playbook, and returns its container.
func (im *importer) replaceProxy(s *service, isCustom bool) *traefik.Container {
	s.replaced = true
	c := &traefik.Container{
		IsCustom: isCustom, Mounts: im.proxyMounts(s), Workdir: im.valueOrSource(scalar(s.keys["working_dir"])),
		Binding: func(address string) (port, hidden string) { return im.binding(s, address) },
	}
	c.Env, c.EnvErr = im.proxyEnvironment(s)
	c.Command, c.CommandErr = proxyCommand(s)
	return c
}

func proxyCommand(s *service) (words []string, err error) {
	for _, key := range []string{"entrypoint", "command"} {
		if line, ok := s.keys[key].(text); ok {
			split, err := shellwords.Parse(string(line))
			if err != nil {
				return nil, fmt.Errorf("its %s is invalid (%w)", key, err)
			}
			words = append(words, split...)
			continue
		}
		for _, w := range listOf(s.keys[key]) {
			words = append(words, string(scalar(w)))
		}
	}
	return words, nil
}

// proxyEnvironment returns the variables of Traefik. The error says that there may be more.
func (im *importer) proxyEnvironment(s *service) (env map[string]string, incomplete error) {
	env = map[string]string{}
	for _, v := range listOf(s.keys["env_file"]) {
		file, long := envFileOf(v)
		name := im.valueOrSource(text(file))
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
			if !strings.ContainsFunc(value, IsUse) { // such characters would be taken for variables
				env[name] = value
			}
		}
	}
	for _, e := range im.environmentOf(s) {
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
	for _, v := range listOf(s.keys["volumes"]) {
		all = append(all, im.proxyVolume(v))
	}
	for _, v := range listOf(s.keys["configs"]) {
		all = append(all, im.proxyFile("configs", "/", v))
	}
	for _, v := range listOf(s.keys["secrets"]) {
		all = append(all, im.proxyFile("secrets", "/run/secrets", v))
	}
	return all
}

// proxyVolume returns a mount. It only has a source if that is a path of the project, which the importer can read.
func (im *importer) proxyVolume(v any) traefik.Mount {
	long, ok := v.(map[string]any)
	if !ok {
		source, rest, _ := strings.Cut(im.valueOrSource(scalar(v)), ":")
		target, _, _ := strings.Cut(rest, ":")
		long = map[string]any{"source": text(source), "target": text(target)}
	}
	m := traefik.Mount{Target: path.Clean(im.valueOrSource(scalar(long["target"])))}
	if source := im.relativeSource(long["source"]); long["type"] == text("bind") || strings.HasPrefix(source, ".") {
		m.Source = source
	}
	return m
}

// proxyFile returns the mount of a config or a secret. A relative target is in dir.
func (im *importer) proxyFile(section, dir string, v any) traefik.Mount {
	long, ok := v.(map[string]any)
	if !ok {
		long = map[string]any{"source": v}
	}
	name := im.valueOrSource(scalar(long["source"]))
	definition := mapOf(im.defined([]string{section, name}))
	m := traefik.Mount{Target: cmp.Or(im.valueOrSource(scalar(long["target"])), name)}
	m.Source = im.relativeSource(definition["file"])
	if !path.IsAbs(m.Target) {
		m.Target = path.Join(dir, m.Target)
	}
	if content, known := im.vars.resolve(scalar(definition["content"])); known && content != "" {
		m.Content = &content
	}
	return m
}

// relativeSource returns a source as seen from the project's folder, or "" if it is unknown or a path of the host.
func (im *importer) relativeSource(v any) string {
	source, known := im.vars.resolve(scalar(v))
	if rest, ok := strings.CutPrefix(source+"/", im.project.Dir+"/"); ok {
		source = "./" + rest
	}
	if !known || path.IsAbs(source) || strings.HasPrefix(source, "~") {
		return ""
	}
	return source
}

// binding returns the host's port for an address of Traefik, or says why it isn't open on all of the host's addresses.
func (im *importer) binding(s *service, address string) (port, hidden string) {
	host, ownPort, _ := strings.CutLast(address, ":")
	n, err := strconv.Atoi(ownPort)
	switch {
	case err != nil:
		return "", fmt.Sprintf("has the address %q, which orch can't read", address)
	case !isAnyAddress(host):
		return "", "listens only on " + host
	case im.valueOrSource(scalar(s.keys["network_mode"])) == "host":
		return ownPort, ""
	}
	hidden = "isn't published"
	for _, v := range listOf(s.keys["ports"]) {
		long, ok := v.(map[string]any)
		if !ok {
			short, known := im.vars.resolve(scalar(v))
			if !known { // the variable may hold an address
				hidden = "may be published only on one address, depending on " + im.vars.source(scalar(v))
				continue
			}
			long = shortPort(text(short))
		}
		field := func(name string) string { return im.valueOrSource(scalar(long[name])) }
		first, last, isRange := portRange(text(field("target")))
		isInRange := isRange && first <= n && n <= last
		isForPort := field("target") == strconv.Itoa(n) || isInRange
		if !isForPort || strings.EqualFold(field("protocol"), "udp") {
			continue
		}
		if isAnyAddress(field("host_ip")) {
			return field("published"), ""
		}
		hidden = "is published only on " + field("host_ip")
	}
	return "", hidden
}

func isAnyAddress(ip string) bool {
	return ip == "" || ip == "0.0.0.0" || strings.Trim(ip, "[]") == "::"
}
