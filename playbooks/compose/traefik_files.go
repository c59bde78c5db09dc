package compose

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// proxyMount is something that Traefik's container mounts.
type proxyMount struct {
	target  string
	source  string  // a path from the project's folder; "": it is outside the project
	content *string // of a config that the Compose file has itself
}

// proxyMounts returns the volumes, configs and secrets of Traefik's service.
func (im *importer) proxyMounts(s *service) (all []proxyMount) {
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
		m := proxyMount{target: path.Clean(im.current(scalar(long["target"])))}
		if source := inProject(long["source"]); long["type"] == text("bind") || strings.HasPrefix(source, ".") {
			m.source = source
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
			m := proxyMount{target: cmp.Or(im.current(scalar(long["target"])), name)}
			m.source = inProject(definition["file"])
			if !path.IsAbs(m.target) {
				m.target = path.Join(kind[1], m.target)
			}
			if content, known := im.vars.resolve(scalar(definition["content"])); known && content != "" {
				m.content = &content
			}
			all = append(all, m)
		}
	}
	return all
}

// mountOf returns the innermost mount that has a path of the container, or nil.
func (p *proxy) mountOf(file string) (found *proxyMount) {
	for i, m := range p.mounts {
		if isBelow(file, m.target) && (found == nil || len(m.target) > len(found.target)) {
			found = &p.mounts[i]
		}
	}
	return found
}

// isBelow reports whether a path is dir or is inside it. dir has no slash at its end.
func isBelow(file, dir string) bool {
	rest, ok := strings.CutPrefix(file, dir)
	return ok && (rest == "" || rest[0] == '/')
}

// absolute returns the full path of a file in Traefik's container.
func (p *proxy) absolute(file string) string {
	if path.IsAbs(file) {
		return path.Clean(file)
	}
	return path.Join("/", p.workdir, file)
}

// proxyFile returns the content of a file in Traefik's container.
func (im *importer) proxyFile(p *proxy, file string) (string, error) {
	file = p.absolute(file)
	switch m := p.mountOf(file); {
	case m != nil && m.content != nil:
		return *m.content, nil
	case m != nil && m.source != "":
		source := path.Join(m.source, strings.TrimPrefix(file, m.target))
		if found := im.open(source); found != nil && !found.Dir && len(found.Files) == 1 {
			return string(found.Files[0].Content), nil
		}
		return "", fmt.Errorf("%s is missing or can't be read", source)
	}
	return "", fmt.Errorf("%s isn't mounted from the project", file)
}

// proxyFolder returns the paths of the configuration files in and below a folder of Traefik's container.
func (im *importer) proxyFolder(p *proxy, dir string) (files []string, err error) {
	dir = p.absolute(dir)
	outer := p.mountOf(dir)
	if outer == nil && p.isCustom {
		return nil, fmt.Errorf("%s isn't mounted from the project", dir)
	}
	for i, m := range p.mounts {
		root := m.target
		switch {
		case &p.mounts[i] == outer:
			root = dir
		case !isBelow(m.target, dir):
			continue
		case isSettingsFile(m.target):
			files = append(files, m.target)
			continue
		}
		if m.source == "" {
			return nil, fmt.Errorf("%s isn't mounted from the project", root)
		}
		source := path.Join(m.source, strings.TrimPrefix(root, m.target))
		found := im.open(source)
		if found == nil { // Docker creates an empty folder
			continue
		}
		if found.More {
			return nil, fmt.Errorf("%s has too many or too large files", source)
		}
		for _, f := range found.Files {
			if name := strings.TrimPrefix(path.Clean(f.Path), source+"/"); found.Dir && isSettingsFile(name) {
				files = append(files, path.Join(root, name))
			}
		}
	}
	return files, nil
}

var (
	envTemplate   = regexp.MustCompile("{{-?\\s*env\\s+[\"`](\\w+)[\"`]\\s*-?}}")
	otherTemplate = regexp.MustCompile(`(?m)^\s*[^#\s].*{{|^\s*{{`)
)

// fileProvider returns the dynamic configuration in the files of Traefik's file provider. They are Go templates
// (pkg/provider/file/file.go), of which only the function env is evaluated.
func (im *importer) fileProvider(p *proxy, provider *setting) (all []*setting, err error) {
	var files []string
	if dir := im.settled(provider.get("directory")); dir != "" {
		if files, err = im.proxyFolder(p, dir); err != nil {
			return nil, err
		}
	} else if file := im.settled(provider.get("filename")); file != "" {
		files = []string{file}
	}
	for _, file := range files {
		content, err := im.proxyFile(p, file)
		if err != nil {
			return nil, err
		}
		content = envTemplate.ReplaceAllStringFunc(content, func(call string) string {
			if value, ok := p.env[envTemplate.FindStringSubmatch(call)[1]]; ok {
				return im.current(value)
			}
			return call
		})
		if otherTemplate.MatchString(content) {
			return nil, fmt.Errorf("%s is a template that orch can't fill in", file)
		}
		root, err := parseSettings(file, content, p.s.path)
		if err != nil {
			return nil, err
		}
		all = append(all, root)
	}
	return all, nil
}
