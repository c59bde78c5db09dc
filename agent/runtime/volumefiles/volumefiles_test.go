package volumefiles_test

import (
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/runtime/taskfiles"
	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
	"orch/engine/spec"
)

// project returns a volume with files that are given as "PATH=CONTENT ...". A content with a leading @ is a link's.
func project(files string) *api.VolumeSpec {
	v := &api.VolumeSpec{}
	for file := range strings.FieldsSeq(files) {
		name, content, _ := strings.Cut(file, "=")
		content, isLink := strings.CutPrefix(content, "@")
		v.Files = append(v.Files, &api.FileRef{
			Path: name, Mode: 0o644, Content: []byte(content), IsLink: isLink,
			Digest: volumefiles.Digest(strings.NewReader(content)),
		})
	}
	return v
}

func volume(t *testing.T, files string) *os.Root {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	require.NoError(t, taskfiles.WriteVolume(root.Name(), project(files), os.Geteuid(), os.Getegid()))
	return root
}

func listing(t *testing.T, root *os.Root) string {
	var all []string
	require.NoError(t, fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if target, err := root.Readlink(name); err == nil {
			all = append(all, name+"=@"+target)
		} else if content, err := root.ReadFile(name); err == nil {
			all = append(all, name+"="+string(content))
		}
		return err
	}))
	return strings.Join(all, " ")
}

func deliver(t *testing.T, root *os.Root, base volumefiles.Files, v *api.VolumeSpec) (stale string) {
	names, err := volumefiles.Merge(root, base, volumefiles.Declared(v), func(name string) error {
		return taskfiles.Deliver(root, taskfiles.VolumeFiles(v), name)
	})
	require.NoError(t, err)
	return strings.Join(names, " ")
}

func TestMerge(t *testing.T) {
	for name, c := range map[string]struct{ was, has, next, want, stale string }{
		"edited":                     {"a=1", "a=1 own=x", "a=2", "a=2 own=x", ""},
		"changed by a task":          {"a=1 b=1", "a=x b=1", "a=1 b=2", "a=x b=2", ""},
		"deleted by a task":          {"a=1 b=1", "b=1", "a=1 b=2", "b=2", ""},
		"changed by both":            {"a=1 b=1", "a=x b=1", "a=2 b=2", "a=x b=2", "a"},
		"changed alike":              {"a=1", "a=2", "a=2", "a=2", ""},
		"edited, and a task deleted": {"a=1", "", "a=2", "", "a"},
		"added":                      {"a=1", "a=1", "a=1 d/e/f=2", "a=1 d/e/f=2", ""},
		"added by both":              {"a=1", "a=1 b=x", "a=1 b=2", "a=1 b=x", "b"},
		"removed":                    {"a=1 d/b=1", "a=1 d/b=1 d/own=x", "a=1", "a=1 d/own=x", ""},
		"removed, and a task wrote":  {"a=1 b=1", "a=1 b=x", "a=1", "a=1 b=x", "b"},
		"file becomes folder":        {"a=1", "a=1", "a/b=1", "a/b=1", ""},
		"link":                       {"a=@b", "a=@b", "a=@c", "a=@c", ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, isMoved := range []bool{false, true} {
				root, was, next := volume(t, c.has), project(c.was), project(c.next)
				base := volumefiles.Declared(was)
				if isMoved {
					release := &api.Release{Spec: &api.StackSpec{Volumes: []*api.VolumeSpec{was}}}
					next.FileVersions = spec.FileVersions(next, release)
					base = volumefiles.Recognize(root, next)
				}
				for range 2 {
					require.Equal(t, c.stale, deliver(t, root, base, next))
					require.Equal(t, c.want, listing(t, root))
				}
				if deliver(t, root, base, was); c.has != c.next {
					require.Equal(t, c.has, listing(t, root), "after a rollback")
				}
			}
		})
	}
}

func TestNewPermissionsArrive(t *testing.T) {
	root, next := volume(t, "run=1"), project("run=1")
	base := volumefiles.Declared(next)
	next.Files[0].Mode = 0o755
	require.Empty(t, deliver(t, root, base, next))
	info, err := root.Stat("run")
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o755), info.Mode())
}

func TestDeliveryStaysInTheVolumeAndOpensNoPipe(t *testing.T) {
	outside := volume(t, "a=1")
	root := volume(t, "d=@"+outside.Name())
	require.NoError(t, syscall.Mkfifo(path.Join(root.Name(), "pipe"), 0o600))
	stale := deliver(t, root, volumefiles.Declared(project("d/a=1 pipe=1")), project("d/a=2 d/b=2 pipe=2"))
	require.Equal(t, "d/a d/b pipe", stale)
	require.Equal(t, "a=1", listing(t, outside))
}
