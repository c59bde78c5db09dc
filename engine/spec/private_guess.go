package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/credential"
)

type examinedFile struct{ paths, digest string }

// looksPrivate reports whether not all users may read a config, or it seems to hold a credential.
func (p *Private) looksPrivate(c *api.ConfigSpec, mounts []*api.FileRef) bool {
	paths := []string{c.Name}
	for _, f := range mounts {
		if f.IsLink || f.IsFolder {
			return false // neither has content that could be a credential
		}
		if f.Mode&0o004 == 0 { // it isn't world-readable
			return true
		}
		paths = append(paths, f.Path)
	}
	file := examinedFile{strings.Join(paths, " "), c.Digest}
	if _, isExamined := p.hasCredential[file]; !isExamined {
		p.hasCredential[file] = holdsCredential(c.Content, paths...)
	}
	return p.hasCredential[file]
}

// holdsCredential reports whether a file seems to hold a credential. The last of its paths tells its format.
func holdsCredential(content []byte, paths ...string) bool {
	if len(content) == 0 {
		return false
	}
	text := string(content)
	isStore := slices.ContainsFunc(paths, func(path string) bool { return credential.IsStore(path, text) })
	return isStore || len(credential.Find(paths[len(paths)-1], text)) > 0
}

// mountsOfConfigs returns where tasks and volumes have the configs of a stack, by name.
func mountsOfConfigs(s *api.StackSpec) map[string][]*api.FileRef {
	var refs []*api.FileRef
	for _, svc := range s.Services {
		refs = append(refs, svc.Task.GetConfigs()...)
	}
	for _, v := range s.Volumes {
		refs = append(refs, v.Files...)
	}
	byName := map[string][]*api.FileRef{}
	for _, f := range refs {
		byName[f.Name] = append(byName[f.Name], f)
	}
	return byName
}
