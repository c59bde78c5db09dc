package compose

import (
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

// declaredConfigSource returns configUse.source for an entry of the project's configs, which may have no file. The
// leading slash keeps it apart from all paths in the bundle.
func declaredConfigSource(name string) string { return "/configs/" + name }

// newConfig returns a config() that gets its name from nameConfigs.
func (im *importer) newConfig(s *service, source string, target text) *call {
	c := fn("config", text(source))
	im.configs = append(im.configs, configUse{c, source, target, im.mainService(s)})
	return c
}

// nameConfigs names all configs. A new one gets the shortest end of its path that is still free: app.yml for b/app.yml,
// or b-app.yml if another file has that name.
func (im *importer) nameConfigs() {
	sourceOf := map[string]string{} // by name
	names := map[*call]string{}
	// offer gives a config a name, unless it has one already or the name is another source's.
	offer := func(u configUse, name string) {
		isFree := sourceOf[name] == "" || sourceOf[name] == u.source
		if names[u.call] == "" && name != "" && isFree {
			sourceOf[name] = u.source
			names[u.call] = name
		}
	}
	// Unchanged files come first. If one service changes from a/app.yml to b/app.yml, the new file must not take the
	// name from a service that still has the old one.
	for _, u := range im.configs {
		offer(u, im.unchangedName(u))
	}
	// A file that was edited keeps its name, too, if that is still free.
	for _, u := range im.configs {
		if refs := im.deployedRefs(u); len(refs) > 0 {
			name, _, _ := strings.Cut(refs[0].Name, "/")
			offer(u, name)
		}
	}
	// The remaining configs are new.
	for _, u := range im.configs {
		for n := 1; names[u.call] == ""; n++ {
			offer(u, nameByParts(u.source, n))
		}
		u.call.parts[0].value = text(names[u.call])
	}
}

// unchangedName returns the name under which a file of a config is deployed with the same content, or "".
func (im *importer) unchangedName(u configUse) string {
	for _, ref := range im.deployedRefs(u) {
		name, file, _ := strings.Cut(ref.Name, "/")
		if hasContent(ref, im.files[path.Join(u.source, file)]) {
			return name
		}
	}
	return ""
}

// deployedRefs returns the deployed files that are in the place of a config, and whose names fit its source.
func (im *importer) deployedRefs(u configUse) (refs []*api.FileRef) {
	if u.target == "" {
		return nil
	}
	isWholeFolder := strings.HasSuffix(u.source, "/")
	for _, ref := range im.storage().deployed[u.service.nameInStack].GetTask().GetConfigs() {
		name, file, _ := strings.Cut(ref.Name, "/") // a file of a folder is named CONFIG/FILE
		isInPlace := path.Clean(ref.Path) == path.Join(im.valueOf(u.target), file)
		isSameKind := isWholeFolder == (ref.Folder != "")
		if isInPlace && isSameKind && isNameOf(name, u.source) {
			refs = append(refs, ref)
		}
	}
	return refs
}

func hasContent(ref *api.FileRef, content []byte) bool {
	return ref.Digest == fmt.Sprintf("%x", sha256.Sum256(content))
}

// isNameOf reports whether nameByParts may have given a name to a path.
func isNameOf(name, full string) bool {
	// A name such as b-app.yml-3 ends with its own n, which may exceed the number of parts that the loop tries.
	suffix := name[strings.LastIndex(name, "-")+1:]
	if n, err := strconv.Atoi(suffix); err == nil && nameByParts(full, n) == name {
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
		return objectName(fmt.Sprintf("%s-%d", truncated(name, maxNameLength-len("-999")), n))
	}
	return name
}
