package compose

import (
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// tuningOptions are the options that orch drops from a tmpfs without making it less safe.
var tuningOptions = strings.Fields("sync async dirsync atime diratime norelatime nostrictatime mand nomand mpol huge")

// tmpfsMount is an element of the key tmpfs while its options are read.
type tmpfsMount struct {
	service *service
	at      []string
	call    *call
	flags   []string // for the argument `options`
}

func (t *tmpfsMount) removeFlag(flag string) {
	t.flags = slices.DeleteFunc(t.flags, func(other string) bool { return other == flag })
}

// readTmpfs reads PATH or PATH:OPTIONS.
func (im *importer) readTmpfs(s *service, at []string, v any) {
	for _, x := range listOf(v) {
		target, options, _ := strings.Cut(string(scalar(x)), ":")
		t := &tmpfsMount{service: s, at: at, call: fn("tmpfs", text(target))}
		for _, option := range strings.Split(options, ",") {
			if option != "" && option != "defaults" {
				im.readTmpfsOption(t, option)
			}
		}
		s.add("mounts", t.call.with("options", unlessEmpty(texts(t.flags))), im.place(at))
	}
}

func (im *importer) readTmpfsOption(t *tmpfsMount, option string) {
	key, value, _ := strings.Cut(option, "=")
	isRelativeSize := key == "size" && strings.HasSuffix(im.valueOf(text(value)), "%")
	switch {
	case option == "rw": // it is the default, so it only undoes an earlier "ro"
		t.removeFlag("ro")
	case option == "noexec", option == "nosuid", option == "nodev":
		// These are Docker's defaults, too, so they only undo an earlier "exec", "suid" or "dev".
		t.removeFlag(strings.TrimPrefix(option, "no"))
	case key == "nr_inodes", isRelativeSize: // tmpfs() has no arguments for these
		im.readTmpfsLimit(t, key, value)
	case key == "size":
		t.call.with("size", im.size(t.at, text(value)))
	case key == "mode":
		t.call.with("mode", im.mode(t.at, text(value), 0o7777))
	case key == "uid", key == "gid":
		im.steps.addTmpfsOption(t, option)
	case slices.Contains(tuningOptions, key):
		im.note(t.at, "tmpfs has no option %s", option)
	case api.IsTmpfsFlag(option):
		im.steps.addTmpfsOption(t, option)
	default:
		im.todo(t.at, "tmpfs has no option %s: remove it if the mount is safe without it", option)
	}
}

// readTmpfsLimit passes a limit on as a flag. Its variables are substituted, so that the flag can be checked.
func (im *importer) readTmpfsLimit(t *tmpfsMount, key, value string) {
	flag := key + "=" + im.substitute(t.at, text(value))
	if !api.IsTmpfsFlag(flag) {
		im.problem(t.at, "the tmpfs option %s is invalid: write it like size=10%% or nr_inodes=5k", flag)
		return
	}
	im.steps.addTmpfsOption(t, flag)
}

// addTmpfsOption carries over an owner, which tmpfs() has arguments for, or a flag.
func (im *importer) addTmpfsOption(t *tmpfsMount, option string) {
	key, value, _ := strings.Cut(option, "=")
	if key == "uid" || key == "gid" {
		t.call.with(key, im.ownerID(t.at, key, value))
		return
	}
	t.flags = append(t.flags, option)
}

// ownerID returns the value of the option uid or gid.
func (im *importer) ownerID(at []string, key, value string) node {
	value = im.substitute(at, text(value))
	n, err := strconv.ParseUint(value, 10, 31) // 31 bits fit an int on every platform
	if err != nil {
		im.problem(at, "the tmpfs option %s must be a number such as 1000, not %q", key, value)
		return nil
	}
	return number(int(n))
}

// addTmpfs mounts an element of volumes whose type is tmpfs.
func (im *importer) addTmpfs(s *service, m mounted) {
	c := fn("tmpfs", m.target).with("size", m.size).with("mode", m.mode)
	if m.readOnly {
		c.with("options", texts([]string{"ro"}))
	}
	s.add("mounts", c, im.place(m.at))
}
