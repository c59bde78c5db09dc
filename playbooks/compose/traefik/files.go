package traefik

import (
	"fmt"
	"path"
	"strings"

	"orch/internal/lazyregexp"
)

// Mount is something that Traefik's container mounts.
type Mount struct {
	Target  string
	Source  string  // a path from the project's folder; "": it is outside the project
	Content *string // of a config that the Compose file has itself
}

// Found is a file or a folder of the project.
type Found struct {
	Dir, More bool // a folder with More has too much to be read
	Paths     []string
	Content   []byte // of a file
}

// mountOf returns the innermost mount that has a path of the container, or nil.
func (p *proxy) mountOf(file string) (found *Mount) {
	for i, m := range p.Mounts {
		if isBelow(file, m.Target) && (found == nil || len(m.Target) > len(found.Target)) {
			found = &p.Mounts[i]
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
	return path.Join("/", p.Workdir, file)
}

// proxyFile returns the content of a file in Traefik's container.
func (im *Project) proxyFile(p *proxy, file string) (string, error) {
	file = p.absolute(file)
	switch m := p.mountOf(file); {
	case m != nil && m.Content != nil:
		return *m.Content, nil
	case m != nil && m.Source != "":
		source := path.Join(m.Source, strings.TrimPrefix(file, m.Target))
		if found := im.Open(source); found != nil && !found.Dir && len(found.Paths) == 1 {
			return string(found.Content), nil
		}
		return "", fmt.Errorf("%s is missing or can't be read", source)
	}
	return "", fmt.Errorf("%s isn't mounted from the project", file)
}

// proxyFolder returns the paths of the configuration files in and below a folder of Traefik's container.
func (im *Project) proxyFolder(p *proxy, dir string) (files []string, err error) {
	dir = p.absolute(dir)
	outer := p.mountOf(dir)
	if outer == nil && p.IsCustom { // the image may have files there
		return nil, fmt.Errorf("%s isn't mounted from the project", dir)
	}
	// The files come from the mount that contains the folder, and from all files and folders that are mounted into it.
	for i, m := range p.Mounts {
		root := m.Target
		switch {
		case &p.Mounts[i] == outer:
			root = dir
		case !isBelow(m.Target, dir):
			continue
		case isSettingsFile(m.Target):
			files = append(files, m.Target)
			continue
		}
		inFolder, err := im.mountedSettingsFiles(m, root)
		if err != nil {
			return nil, err
		}
		files = append(files, inFolder...)
	}
	return files, nil
}

// mountedSettingsFiles returns the configuration files below root, which is a folder of the container within m.
func (im *Project) mountedSettingsFiles(m Mount, root string) (files []string, err error) {
	if m.Source == "" {
		return nil, fmt.Errorf("%s isn't mounted from the project", root)
	}
	source := path.Join(m.Source, strings.TrimPrefix(root, m.Target))
	found := im.Open(source)
	if found == nil {
		return nil, nil // Docker creates an empty folder
	}
	if found.More {
		return nil, fmt.Errorf("%s has too many or too large files", source)
	}
	for _, f := range found.Paths {
		if name := strings.TrimPrefix(path.Clean(f), source+"/"); found.Dir && isSettingsFile(name) {
			files = append(files, path.Join(root, name))
		}
	}
	return files, nil
}

var (
	// envTemplate matches {{ env "NAME" }}, and captures the name.
	envTemplate = lazyregexp.New("{{-?\\s*env\\s+[\"`](\\w+)[\"`]\\s*-?}}")
	// otherTemplate matches any template in a line that isn't a comment.
	otherTemplate = lazyregexp.New(`(?m)^\s*[^#\s].*{{|^\s*{{`)
)

// fileProvider returns the dynamic configuration in the files of Traefik's file provider. They are Go templates
// (pkg/provider/file/file.go), of which only the function env is evaluated.
func (im *Project) fileProvider(p *proxy, provider *setting) (all []*setting, err error) {
	var files []string
	if dir := im.fixedValue(provider.get("directory")); dir != "" {
		if files, err = im.proxyFolder(p, dir); err != nil {
			return nil, err
		}
	} else if file := im.fixedValue(provider.get("filename")); file != "" {
		files = []string{file}
	}
	for _, file := range files {
		content, err := im.proxyFile(p, file)
		if err != nil {
			return nil, err
		}
		content = envTemplate.ReplaceAllStringFunc(content, func(call string) string {
			if value, ok := p.Env[envTemplate.FindStringSubmatch(call)[1]]; ok {
				return im.current(value)
			}
			return call
		})
		if otherTemplate.MatchString(content) {
			return nil, fmt.Errorf("%s is a template that orch can't fill in", file)
		}
		root, err := im.parseSettings(file, content, p.service.At)
		if err != nil {
			return nil, err
		}
		all = append(all, root)
	}
	return all, nil
}
