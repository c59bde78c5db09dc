package compose

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// tuningOptions are the options that orch drops from a tmpfs without making it less safe.
var tuningOptions = strings.Fields("sync async dirsync atime diratime norelatime nostrictatime mand nomand mpol huge")

// tmpfs reads PATH or PATH:OPTIONS.
func (im *importer) tmpfs(s *service, at []string, v any) {
	for _, x := range listOf(v) {
		target, options, _ := strings.Cut(string(scalar(x)), ":")
		c := fn("tmpfs", text(target))
		var flags []string
		for _, o := range strings.Split(options, ",") {
			isDeferred := func() bool { return im.defersTask(s, at, "the tmpfs option "+o+" has no effect") }
			switch key, value, _ := strings.Cut(o, "="); {
			case o == "", o == "defaults":
			case o == "rw":
				flags = slices.DeleteFunc(flags, func(flag string) bool { return flag == "ro" })
			case key == "nr_inodes", key == "size" && strings.HasSuffix(im.valueOf(text(value)), "%"):
				if o = key + "=" + im.fixed(at, text(value)); !api.IsTmpfsFlag(o) {
					im.problem(at, "the tmpfs option %s is invalid: write it like size=10%% or nr_inodes=5k", o)
				} else if !isDeferred() {
					flags = append(flags, o)
				}
			case key == "size":
				c.with("size", im.size(at, text(value)))
			case key == "mode":
				c.with("mode", im.mode(at, text(value), 0o7777))
			case key == "uid", key == "gid":
				if !isDeferred() {
					c.with(key, im.ownerID(at, key, value))
				}
			case o == "noexec", o == "nosuid", o == "nodev": // Docker's defaults
				flags = slices.DeleteFunc(flags, func(flag string) bool { return "no"+flag == o })
			case slices.Contains(tuningOptions, key):
				im.note(at, "tmpfs has no option %s", o)
			case !api.IsTmpfsFlag(o):
				im.todo(at, "tmpfs has no option %s: remove it if the mount is safe without it", o)
			case !isDeferred():
				flags = append(flags, o)
			}
		}
		c.with("options", unlessEmpty(texts(flags)))
		s.lists["mounts"] = append(s.lists["mounts"], part{value: c, at: im.place(at)})
	}
}

// ownerID returns the value of the option uid or gid.
func (im *importer) ownerID(at []string, key, value string) node {
	value = im.fixed(at, text(value))
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		im.problem(at, "the tmpfs option %s must be a number such as 1000, not %q", key, value)
		return nil
	}
	return number(int(n))
}

// driverOptions returns the options of a volume. The relative device of a bind is in the project's folder.
func (im *importer) driverOptions(name string, at []string, definition, v any) node {
	d, _ := im.dict(at, v).(dict)
	if d == nil {
		return nil
	}
	options := map[string]string{}
	for _, p := range d {
		options[string(p.key.(text))] = im.valueOf(p.value.(text))
	}
	i := slices.IndexFunc(d, func(p part) bool { return p.key == text("device") })
	if i < 0 || !api.IsBindVolume(im.valueOf(mapOf(definition)["driver"]), options) {
		return d
	}
	device, isKnown := im.vars.resolve(d[i].value.(text))
	if at = below(at, "device"); !isKnown || device == "" || path.IsAbs(device) {
		return d
	}
	t, what := &im.options.Target, "the device "+device+" isn't relative to the project"
	if _, exists := t.Volumes[objectName(name)]; exists &&
		spec.DeclaredVolume(t.Stack, objectName(name)).GetOptions()["device"] == device {
		im.note(at, "%s, as an earlier version of orch created the volume, and Docker can't change its options: to "+
			"use the project's folder, give the volume a new name and copy the data", what)
		return d
	}
	if im.defersStack(at, what) {
		return d
	}
	if d[i].value = im.inFolder(device); !im.options.Target.Local {
		im.note(at, "%s has to exist on the node: create it there, or remove driver_opts", im.onHost(device))
	}
	return d
}
