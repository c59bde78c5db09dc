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

// permissionsKind is the kind of permissions in a dict, whose values are texts.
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
		return c.made("config", name, all, nil)
	}
	links, modes, seen := c.dict("links"), maps.Clone(c.dict("modes")), map[string]*api.FileRef{}
	add := func(arg, file, text string) *api.FileRef {
		one := c.config(name+"/"+file, path.Join(at, file), text)
		if !spec.IsInner(file) && (file != "." || arg != "folders") || seen[file] != nil {
			c.errorf(arg, "%q must be a path inside the folder that nothing else has, such as \"sub/name\"", file)
		}
		if one.hasDefaultMode = arg == "dir" && !c.has("mode"); arg != "dir" {
			one.ref.Mode = 0
		}
		if mode, err := strconv.Atoi(modes[file]); err == nil {
			one.ref.Mode, one.hasDefaultMode = uint32(mode), false
		}
		if delete(modes, file); c.bool("whole") {
			one.ref.Folder = path.Clean(at)
		}
		seen[file] = one.ref
		all.files = append(all.files, &Value{kind: "config", name: one.ref.Name, at: c.at, spec: one})
		return one.ref
	}
	files, err := c.run.ListFiles(c.at.Filename(), dir, slices.Collect(maps.Keys(links)))
	if err != nil {
		c.errorf("dir", "%v", err)
	}
	for _, file := range files {
		text, _ := c.readFile("dir", dir+"/"+file)
		add("dir", file, text)
	}
	for _, file := range sortedKeys(links) {
		if add("links", file, links[file]).IsLink = true; links[file] == "" {
			c.errorf("links", "the link %q needs a target", file)
		}
	}
	for _, file := range c.strings("folders") {
		add("folders", file, "").IsFolder = true
	}
	for _, file := range sortedKeys(seen) {
		for outer := path.Dir(file); spec.IsInner(outer); outer = path.Dir(outer) {
			if seen[outer] != nil && !seen[outer].IsFolder {
				c.errorf("", "%q can't be inside %q, which is not a folder", file, outer)
			}
		}
	}
	for _, file := range sortedKeys(modes) {
		if !c.bad {
			c.errorf("modes", "the folder has no file %q", file)
		}
	}
	return c.made("config", name, all, fileAttrs(all.ref))
}

// taskConfig reports whether a task gets a file of a config, and reports those that it can't get.
func (c *call) taskConfig(ref *api.FileRef) bool {
	if ref.Folder == "" && (ref.IsLink || ref.IsFolder) {
		c.errorf("configs", "config %q is a link or a subfolder, which needs whole = True", ref.Name)
	}
	return ref.Path != ref.Folder // that is the mount itself
}

// volumeFiles gives a volume the files of the config in its argument files.
func (c *call) volumeFiles(v *api.VolumeSpec) {
	folder := get[*Value](c, "files")
	if folder == nil {
		return
	}
	all := folder.spec.(*content)
	if all.spec != nil {
		c.errorf("files", "files must be a folder: use config(dir = ...)")
	}
	for _, file := range all.files {
		ref := proto.CloneOf(file.spec.(*content).ref)
		ref.Path, ref.Folder, ref.Writable, ref.OnChange = strings.TrimPrefix(ref.Name, folder.name+"/"), "", false, ""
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
