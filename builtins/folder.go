package builtins

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A bundle has only the content of files, so all else that a folder has is in the arguments of config().

// permissionsKind reads permissions as a decimal text, because the kind dict can only hold texts.
var permissionsKind = Kind{
	Name: "int", Stub: "int", written: writeNumber,
	read: func(v starlark.Value) (any, error) {
		mode, err := intKind(1, 0o777).read(v)
		return fmt.Sprint(mode), err
	},
}

// checkFolderArguments reports arguments of config() that don't go together.
func (c *call) checkFolderArguments() {
	isSet := map[string]bool{
		"whole": c.bool("whole"), "modes": len(c.dict("modes")) > 0, "links": len(c.dict("links")) > 0,
		"folders": len(c.strings("folders")) > 0,
	}
	for _, name := range sortedKeys(isSet) {
		if isSet[name] && !c.has("dir") {
			c.errorf(name, "%s is for a folder: add dir = FOLDER", name)
		}
	}
	switch whole := c.bool("whole"); {
	case whole && c.bool("writable"):
		c.errorf("writable", "a whole folder is read-only: to write to it, use volume(files = config(...))")
	case whole && c.str("on_change") != "restart":
		c.errorf("on_change", "a whole folder can't be updated in running tasks: leave on_change out")
	case whole && path.Clean(c.str("path")) == "/":
		c.errorf("path", "a whole folder can't be mounted at /")
	}
}

// configFolder returns a config for each file, link and declared subfolder of a folder, as one value.
func (c *call) configFolder(name string) starlark.Value {
	dir, at := strings.TrimSuffix(c.str("dir"), "/"), c.filePath("/"+name)
	all := &content{ref: &api.FileRef{Path: at}}
	if c.run.ListFiles == nil {
		c.errorf("dir", "no files are available here")
		return c.newValue("config", name, all, nil)
	}
	links := c.dict("links")
	b := &folderBuilder{
		call: c, name: name, target: at, unusedModes: maps.Clone(c.dict("modes")), refs: map[string]*api.FileRef{},
	}
	files, err := c.run.ListFiles(c.at.Filename(), dir, slices.Collect(maps.Keys(links)))
	if err != nil {
		c.errorf("dir", "%v", err)
	}
	for _, file := range files {
		text, _ := c.readFile("dir", dir+"/"+file)
		b.add("dir", file, text)
	}
	for _, file := range sortedKeys(links) {
		b.add("links", file, links[file]).IsLink = true // the content of a link is its target
		if links[file] == "" {
			c.errorf("links", "the link %q needs a target", file)
		}
	}
	for _, file := range c.strings("folders") {
		b.add("folders", file, "").IsFolder = true
	}
	b.checkParents()
	if len(b.unusedModes) > 0 && !c.bad {
		c.errorf("modes", "the folder has no file %q", sortedKeys(b.unusedModes)[0])
	}
	all.files = b.entries
	return c.newValue("config", name, all, fileAttrs(all.ref))
}

// folderBuilder collects the entries of a config(dir = ...). The keys of its maps are paths within the folder.
type folderBuilder struct {
	*call
	name        string            // of the config
	target      string            // the folder's path in the task
	unusedModes map[string]string // what is left of the argument modes
	refs        map[string]*api.FileRef
	entries     []*Value
}

// add adds an entry that comes from the argument arg: "dir" for a regular file, "links" or "folders".
func (b *folderBuilder) add(arg, file, text string) *api.FileRef {
	entry := b.config(b.name+"/"+file, path.Join(b.target, file), text)
	isFolderItself := arg == "folders" && file == "."
	isValidPath := spec.IsInner(file) || isFolderItself
	if !isValidPath || b.refs[file] != nil {
		b.errorf(arg, "%q must be a path inside the folder that nothing else has, such as \"sub/name\"", file)
	}

	if mode, err := strconv.Atoi(b.unusedModes[file]); err == nil {
		entry.ref.Mode = uint32(mode)
	} else if arg == "dir" {
		entry.hasDefaultMode = !b.has("mode")
	} else {
		entry.ref.Mode = 0 // the argument mode only applies to regular files
	}
	delete(b.unusedModes, file)

	if b.bool("whole") {
		entry.ref.Folder = path.Clean(b.target)
	}
	b.refs[file] = entry.ref
	b.entries = append(b.entries, &Value{kind: "config", name: entry.ref.Name, at: b.at, spec: entry})
	return entry.ref
}

// checkParents reports the entries whose paths lead through a file or a link.
func (b *folderBuilder) checkParents() {
	for _, file := range sortedKeys(b.refs) {
		for parent := path.Dir(file); spec.IsInner(parent); parent = path.Dir(parent) {
			if ref := b.refs[parent]; ref != nil && !ref.IsFolder {
				b.errorf("", "%q can't be inside %q, which is not a folder", file, parent)
			}
		}
	}
}

// setVolumeFiles gives a volume the files of the config in its argument files.
func (c *call) setVolumeFiles(v *api.VolumeSpec) {
	folder := get[*Value](c, "files")
	if folder == nil {
		return
	}
	all := folder.spec.(*content)
	if !folder.isFolder() {
		c.errorf("files", "files must be a folder: use config(dir = ...)")
	}
	for _, file := range all.files {
		ref := proto.CloneOf(file.spec.(*content).ref)
		// The file is copied into the volume once, so the settings for mounting it into a task don't apply.
		ref.Path = strings.TrimPrefix(ref.Name, folder.name+"/")
		ref.Folder = ""
		ref.Writable = false
		ref.OnChange = ""
		if file.spec.(*content).hasDefaultMode {
			ref.Mode = 0o644
		}
		if strings.Contains(string(file.config().Content), "${orch:") {
			c.errorf("files", "%s has a placeholder, which isn't filled in for the files of a volume", ref.Name)
		}
		v.Files = append(v.Files, ref)
	}
	if why := spec.CheckVolumeFiles(v); why != "" {
		c.errorf("files", "%s", why)
	}
}
