package compose

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"strconv"
	"strings"

	"orch/engine/api"
)

// The name of a config is part of the version of its tasks, and depends on which other configs the project has. So that
// a change of one service replaces no other, configs keep the names that they are deployed with.

// configUse is a config() in one place of a service.
type configUse struct {
	call    *call
	source  string // the path in the bundle; with a final slash, the folder with its links and subfolders
	target  text   // "" for the files of a volume
	service *service
}

// newConfig returns a config() that gets its name from nameConfigs.
func (im *importer) newConfig(s *service, source string, target text) *call {
	c := fn("config", text(source))
	im.configs = append(im.configs, configUse{c, source, target, cmp.Or(im.byName[s.host], s)})
	return c
}

// nameConfigs names all configs. A new one gets the last part of its path, and as many of those before it as no other
// path has.
func (im *importer) nameConfigs() {
	sources, names := map[string]string{}, map[*call]string{} // by name, and by config
	claim := func(u configUse, name string) {
		if names[u.call] == "" && name != "" && cmp.Or(sources[name], u.source) == u.source {
			sources[name], names[u.call] = u.source, name
		}
	}
	for _, mayDiffer := range []bool{false, true} { // another file in the place of a deployed one comes second
		for _, u := range im.configs {
			claim(u, im.deployedName(u, mayDiffer))
		}
	}
	for _, u := range im.configs {
		for n := 1; names[u.call] == ""; n++ {
			claim(u, nameByParts(u.source, n))
		}
		u.call.parts[0].value = text(names[u.call])
	}
}

// deployedName returns the name that a config has in its place in the deployed stack, or "". mayDiffer also accepts one
// with other content.
func (im *importer) deployedName(u configUse, mayDiffer bool) string {
	for _, ref := range im.storage().deployed[u.service.as].GetTask().GetConfigs() {
		name, file, _ := strings.Cut(ref.Name, "/")
		if u.target != "" && path.Clean(ref.Path) == path.Join(im.valueOf(u.target), file) &&
			(ref.Folder != "") == strings.HasSuffix(u.source, "/") && isNameOf(name, u.source) &&
			(mayDiffer || hasContent(ref, im.files[path.Join(u.source, file)])) {
			return name
		}
	}
	return ""
}

func hasContent(ref *api.FileRef, content []byte) bool {
	return ref.Digest == fmt.Sprintf("%x", sha256.Sum256(content))
}

// isNameOf reports whether nameByParts may have given a name to a path.
func isNameOf(name, full string) bool {
	if n, err := strconv.Atoi(name[strings.LastIndex(name, "-")+1:]); err == nil && nameByParts(full, n) == name {
		return true
	}
	for n := range strings.Count(full, "/") + 1 {
		if nameByParts(full, n+1) == name {
			return true
		}
	}
	return false
}

// nameByParts returns a name from the last n parts of a path. If it has fewer, the name ends with n.
func nameByParts(full string, n int) string {
	parts := strings.Split(strings.Trim(full, "/"), "/")
	name := objectName(strings.Join(parts[max(0, len(parts)-n):], "-"))
	if n > len(parts) {
		return objectName(fmt.Sprintf("%s-%d", name[:min(len(name), 59)], n))
	}
	return name
}
