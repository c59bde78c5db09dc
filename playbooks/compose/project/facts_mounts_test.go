package project_test

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"orch/engine/api"
)

// volumesOf returns what a service mounts, by target. An anonymous volume gets a source that no other volume has.
func (c *comparison) volumesOf(s types.ServiceConfig) map[string]types.ServiceVolumeConfig {
	all := map[string]types.ServiceVolumeConfig{}
	for _, from := range s.VolumesFrom {
		name, access, _ := strings.Cut(from, ":")
		for target, v := range c.volumesOf(c.model.Services[name]) {
			if v.Type != types.VolumeTypeTmpfs {
				v.ReadOnly = v.ReadOnly || access == "ro"
				all[target] = v
			}
		}
	}
	for _, line := range s.Tmpfs {
		target, options, _ := strings.Cut(line, ":")
		all[path.Clean(target)] = types.ServiceVolumeConfig{
			Type: types.VolumeTypeTmpfs, ReadOnly: slices.Contains(strings.Split(options, ","), "ro"),
		}
	}
	for _, v := range s.Volumes {
		if v.Type == types.VolumeTypeVolume && v.Source == "" {
			v.Source = s.Name + ":" + v.Target
		}
		all[path.Clean(v.Target)] = v
	}
	return all
}

// mounts compares volumes, folders, configs and secrets by their paths in the container.
func (c *comparison) mounts() {
	task := c.service.Task
	mounts, files := map[string]*api.Mount{}, map[string]givenFile{}
	for _, m := range task.Mounts {
		mounts[path.Clean(m.Target)] = m
	}
	for _, f := range task.Configs {
		i := slices.IndexFunc(c.stack.Configs, func(s *api.ConfigSpec) bool { return s.Name == f.Name })
		files[path.Clean(f.Path)] = givenFile{c.filled(string(c.stack.Configs[i].Content)), f.Writable}
	}
	for _, f := range task.Secrets {
		if !f.ValueOnly {
			files[path.Clean(f.Path)] = givenFile{content: c.secret(f.Name)}
		}
	}
	file := func(target, want string, hints ...string) {
		c.same("file "+target, want, files[target].content, append(hints, target)...)
		delete(files, target)
	}
	value := func(o types.FileObjectConfig) string {
		return cmp.Or(o.Content, c.model.Environment[o.Environment], content(o.File))
	}
	for _, s := range c.want.Secrets {
		target := cmp.Or(s.Target, s.Source)
		if !path.IsAbs(target) {
			target = "/run/secrets/" + target
		}
		if o := c.model.Secrets[s.Source]; o.External {
			delete(files, target)
		} else {
			file(target, value(types.FileObjectConfig(o)), s.Source)
		}
	}
	for _, s := range c.want.Configs {
		file(path.Clean("/"+cmp.Or(s.Target, s.Source)), value(types.FileObjectConfig(c.model.Configs[s.Source])))
	}
	want := c.volumesOf(c.want)
	for _, target := range slices.Backward(slices.Sorted(maps.Keys(want))) { // inner mounts hide parts of outer ones
		c.mount(target, want[target], mounts[target], files)
		delete(mounts, target)
	}
	if slices.ContainsFunc(c.want.VolumesFrom, func(s string) bool { return strings.HasPrefix(s, "container:") }) {
		c.same("volumes_from", c.want.VolumesFrom, "", "volumes_from container")
	}
	if len(c.sharing()) > 1 {
		return // a task and its sidecars have the mounts of all of them
	}
	for _, target := range slices.Concat(slices.Sorted(maps.Keys(mounts)), slices.Sorted(maps.Keys(files))) {
		c.same("mount "+target, "", "something", target)
	}
}

// givenFile is a config or a secret in a task.
type givenFile struct {
	content  string
	writable bool
}

// mount compares one mount. It removes the files that stand for it.
func (c *comparison) mount(target string, want types.ServiceVolumeConfig, got *api.Mount, files map[string]givenFile) {
	topic, hints := "mount "+target, []string{target, want.Target}
	if want.Type == types.VolumeTypeBind {
		want.Source = filepath.Clean(want.Source)
		home, _ := os.UserHomeDir()
		rel, _ := filepath.Rel(c.model.WorkingDir, want.Source)
		hints = append(hints, want.Source, "./"+rel, strings.Replace(want.Source, home, "~", 1))
		if strings.ContainsAny(rel, "./") { // it is no ordinary word
			hints = append(hints, rel)
		}
	}
	if got == nil {
		c.copied(topic, target, want, files, hints)
		return
	}
	// On a cluster, a volume takes the place of a folder that has no files, or that another mount writes to.
	entries, _ := os.ReadDir(want.Source)
	mayBeVolume := len(entries) == 0 || want.ReadOnly
	if !mayBeVolume || got.Type != api.MountVolume {
		c.same(topic+": kind", want.Type, got.Type, hints...)
	}
	c.same(topic+": read-only", want.ReadOnly, got.ReadOnly, "read-only", "option ro")
	if want.Volume != nil {
		c.same(topic+": subpath", want.Volume.Subpath, "", "subpath")
	}
	declared := c.model.Volumes[want.Source]
	switch {
	case got.Type == "tmpfs", api.PerTask(got.Source):
	case got.Type == "bind":
		c.same(topic+": source", want.Source, filepath.Clean(got.Source))
	case bool(declared.External):
		c.same(topic+": external volume", declared.Name, got.Source)
	default:
		c.paired(topic+": source", want.Type+" "+want.Source, got.Source)
	}
	for _, v := range c.stack.Volumes {
		if v.Name == got.Source && got.Type == "volume" && !bool(declared.External) {
			c.same(topic+": options", map[string]string(declared.DriverOpts), v.Options)
		}
	}
}

// copied compares a bind mount with the configs that replace it: they have the same files, and are as writable.
func (c *comparison) copied(
	topic, target string, want types.ServiceVolumeConfig, files map[string]givenFile, hints []string,
) {
	n := 0
	if want.Type == types.VolumeTypeBind && slices.ContainsFunc(slices.Collect(maps.Keys(files)), func(f string) bool {
		return f == target || strings.HasPrefix(f, target+"/")
	}) {
		_ = filepath.WalkDir(want.Source, func(file string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || file != want.Source && strings.HasPrefix(d.Name(), ".git") {
				return nil
			}
			at := target + strings.TrimPrefix(file, want.Source)
			for inner := range c.volumesOf(c.want) {
				if len(inner) > len(target) && (at == inner || strings.HasPrefix(at, inner+"/")) {
					return nil
				}
			}
			f, ok := files[at]
			if c.same("file "+at, content(file), f.content); ok && n == 0 {
				c.same(topic+": read-only", want.ReadOnly, !f.writable)
				// The node keeps the writes to a single file, but not those to the files of a folder.
				c.same(topic+": writes last", !want.ReadOnly, f.writable && at == target, hints...)
			}
			delete(files, at)
			n++
			return nil
		})
	}
	if n == 0 {
		c.same(topic, want.Type+" "+want.Source, "", append(hints, "as "+want.Type)...)
	}
}
