package compose_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
)

func (d disk) chmod(t *testing.T, modes map[string]os.FileMode) {
	for name, mode := range modes {
		require.NoError(t, os.Chmod(filepath.Join(string(d), name), mode))
	}
}

// listing describes files by their paths.
func listing(files []*api.FileRef) map[string]string {
	all := map[string]string{}
	for _, f := range files {
		switch all[f.Path] = fmt.Sprintf("%o%s", f.Mode, f.Folder); {
		case f.IsLink:
			all[f.Path] = "link"
		case f.IsFolder:
			all[f.Path] = "folder"
		}
	}
	return all
}

func TestAReadOnlyFolderIsWhole(t *testing.T) {
	d := newDisk(t, "site/key", "site/.hidden", "site/sub/run", "other", "one")
	require.NoError(t, os.Mkdir(string(d)+"/site/empty", 0o755))
	for link, target := range map[string]string{"in": "key", "dir": "sub", "out": "../other", "gone": "/nowhere"} {
		require.NoError(t, os.Symlink(target, string(d)+"/site/"+link))
	}
	d.chmod(t, map[string]os.FileMode{"site/key": 0o600, "site/sub/run": 0o755, "one": 0o640})
	const service = "a: ./site:/s:ro, ./one:/s/key:ro"
	got := d.run(t, compose.Target{}, "a: ./site:/s:ro, ./one:/one:ro")
	require.Equal(t, map[string]string{
		"/s/key": "600/s", "/s/.hidden": "644/s", "/s/sub/run": "755/s", "/s/out": "644/s", "/one": "640",
		"/s/in": "link", "/s/dir": "link", "/s/gone": "link", "/s/empty": "folder",
	}, listing(got.stack.Services[0].Task.Configs))
	require.Contains(t, got.notes, "only the user that the container starts as can read ./site/key")

	require.Equal(t, "config one", d.run(t, compose.Target{OldEngines: true}, "a: ./site/sub:/s:ro, ./one:/s/run:ro").
		at["a:/s/run"])

	laptop := d.run(t, compose.Target{}, service).stack.Services[0].Task.Configs
	d.chmod(t, map[string]os.FileMode{"site": 0o777, "site/.hidden": 0o666, "site/sub/run": 0o774, "other": 0o664})
	require.Equal(t, listing(laptop), listing(d.run(t, compose.Target{}, service).stack.Services[0].Task.Configs))
}

func TestAWritableFolderBecomesAVolumeWithItsFiles(t *testing.T) {
	d := newDisk(t, "config/a.yaml")
	lines := []string{"a: ./config:/c", "b: ./config:/c:ro"}
	first := d.run(t, compose.Target{}, lines...)
	require.Equal(t, map[string]string{"a:/c": "volume config", "b:/c": "volume config ro"}, first.at)
	require.Equal(t, map[string]string{"a.yaml": "644"}, listing(first.stack.Volumes[0].Files))
	require.Contains(t, first.notes, "add :ro")

	kept := map[string][]string{"config": {"a", "b"}}
	again := d.run(t, compose.Target{Stack: first.stack, Volumes: kept}, lines...)
	require.Equal(t, first.at, again.at)
	require.Len(t, again.stack.Volumes[0].Files, 1)

	// The advice works, and lasts although the volume is kept, even without the stack.
	for _, stack := range []*api.StackSpec{first.stack, nil} {
		for range 2 {
			got := d.run(t, compose.Target{Stack: stack, Volumes: kept}, "a: ./config:/c:ro")
			require.Equal(t, map[string]string{"a:/c/a.yaml": "config config/a.yaml"}, got.at)
			stack = got.stack
		}
	}
}

func TestAFolderStaysConfigsUntilAVolumeIsAskedFor(t *testing.T) {
	d := newDisk(t, "config/a.yaml")
	lines := []string{"a: ./config:/c", "b: ./config:/c"}
	releasedStack := d.run(t, compose.Target{OldEngines: true}, lines...).stack
	target := compose.Target{Stack: releasedStack, ReleasedServices: []string{"a"}}
	const copied = "config config/a.yaml rw"
	for _, c := range []struct{ line, at, want string }{
		{lines[1], "b:/c/a.yaml", copied},
		{"b: {type: bind, source: ./config, target: /c, x-orch-copies: one}", "b:/c", "volume config"},
	} {
		for range 2 {
			got := d.run(t, target, lines[0], c.line)
			require.Equal(t, map[string]string{"a:/c/a.yaml": copied, c.at: c.want}, got.at)
			require.Contains(t, got.notes, "is lost when it is replaced, as an earlier version")
			target.Stack = got.stack
		}
	}
}

func TestAServiceDoesWithoutTheVolumesOfItsImage(t *testing.T) {
	const service = "a: ], x-orch-keep-image-volumes: %s, tmpfs: ["
	got := newDisk(t).run(t, compose.Target{}, fmt.Sprintf(service, "false"))
	require.False(t, got.stack.Services[0].Task.KeepImageVolumes)
	_, err := newDisk(t).try(t, compose.Target{}, fmt.Sprintf(service, "[/tmp]"))
	require.ErrorContains(t, err, "must be true or false")
}

func TestARelativeDeviceIsInTheProject(t *testing.T) {
	d := newDisk(t)
	for options, want := range map[string]string{
		`{o: "bind,rw", device: ./store}`: string(d) + "/store", "{o: bind, device: /store}": "/store",
		"{type: tmpfs, device: tmpfs}": "tmpfs",
	} {
		got := d.run(t, compose.Target{}, "a: store:/d", "volumes: {store: {driver_opts: "+options+"}}")
		require.Equal(t, want, got.stack.Volumes[0].Options["device"])
	}
}

func TestAFolderOfConfigsMustNotOutgrowThem(t *testing.T) {
	d := newDisk(t, "site/0", "other/0")
	const service = "a: ./site:/s:ro"
	stacks := []*api.StackSpec{
		d.run(t, compose.Target{}, service).stack, d.run(t, compose.Target{OldEngines: true}, service).stack,
	}
	for i := range 17 {
		d.write(t, fmt.Sprint("site/", i))
	}
	for _, stack := range stacks {
		_, err := d.try(t, compose.Target{Stack: stack}, service)
		require.ErrorContains(t, err, "at most 16 files")
		require.ErrorContains(t, err, "copy it into the image")
		require.Equal(t, "bind ./site ro", d.run(t, compose.Target{Stack: stack, Local: true}, service).at["a:/s"])
	}
	unrelated := d.run(t, compose.Target{}, "a: ./other/0:/s/x:ro").stack
	require.Regexp(t, "has to exist on the node.* at most 16 files",
		d.run(t, compose.Target{Stack: unrelated}, service).notes)
}

func TestAnEmptyReadOnlyFolderGetsItsFilesLater(t *testing.T) {
	d := newDisk(t)
	const service = "a: ./certs:/c:ro"
	target := compose.Target{Stack: d.run(t, compose.Target{}, service).stack}
	written := d.run(t, compose.Target{}, "a: ./certs:/c").stack
	d.write(t, "certs/a.pem")
	require.Equal(t, map[string]string{"a:/c/a.pem": "config certs/a.pem"}, d.run(t, target, service).at)

	released := target
	released.ReleasedServices = []string{"a"}
	require.Equal(t, "volume certs ro", d.run(t, released, service).at["a:/c"])
	target.ReadReleases([]*api.Release{{Spec: written, CausePhrase: &api.Phrase{}}})
	target.EarlyServices = nil
	require.Equal(t, "volume certs ro", d.run(t, target, service).at["a:/c"])
}

func TestAServiceWithAnImagesVolumeIsCorrected(t *testing.T) {
	target := compose.Target{Stack: deployed("a:/d volume a-d")} // as after a rollback to what 0.1.0 has deployed
	target.Stack.Services[0].Task.Mounts[0].FromImage = true
	target.ReadReleases(nil)
	require.True(t, newDisk(t).run(t, target, "a: ").stack.Services[0].Task.KeepImageVolumes)
}

func TestOptionsOfATmpfs(t *testing.T) {
	d := newDisk(t)
	got := d.run(t, compose.Target{}, `a: {type: tmpfs, target: /a, read_only: true}], `+
		`tmpfs: ["/b:size=10%,nr_inodes=5k,ro", "/c:ro,rw,sync,nosymfollow"`)
	flags := map[string][]string{}
	for _, m := range got.stack.Services[0].Task.Mounts {
		flags[m.Target] = slices.Sorted(slices.Values(m.Flags))
	}
	require.Equal(t, map[string][]string{"/a": {"ro"}, "/b": {"nr_inodes=5k", "ro", "size=10%"}, "/c": nil}, flags)
	require.Contains(t, got.notes, "to do: a: tmpfs has no option nosymfollow")
	require.NotContains(t, got.notes, "to do: a: tmpfs has no option sync")
}

func TestAVolumeOfOneLetter(t *testing.T) {
	for _, volume := range []string{"t:/t", "t:/t:ro"} {
		_, err := newDisk(t).try(t, compose.Target{}, "a: "+volume, "volumes: {t: }")
		require.ErrorContains(t, err, "give the volume a longer name")
	}
}

func TestAnImportKnowsItsWritableFolders(t *testing.T) {
	d := newDisk(t, "config/a.yaml", "config/sub/b.yaml")
	const service = "a: ./config:/c"
	first := d.run(t, compose.Target{}, service)

	var parent, child compose.Target // the command passes its target on as JSON
	parent.ReadReleases([]*api.Release{{Spec: first.stack}})
	text, err := json.Marshal(parent)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &child))
	require.True(t, child.Writable["config"])

	child.Stack = first.stack
	p, err := d.try(t, child, service)
	require.NoError(t, err)
	require.Equal(t, []compose.WritableFolder{{Volume: "config", Dir: string(d) + "/config"}}, p.Writable)
}
