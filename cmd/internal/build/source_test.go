package build

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
)

// A tree has the contents of files by their paths. "-> X" is a symbolic link, a content that starts with "#!" is
// executable, and a path that ends with "/" is a folder.
type tree map[string]string

func (files tree) with(other tree) tree {
	all := tree{}
	maps.Copy(all, files)
	maps.Copy(all, other)
	return all
}

func (files tree) write(t require.TestingT, dir string) string {
	for name, content := range files {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		switch target, isLink := strings.CutPrefix(content, "-> "); {
		case strings.HasSuffix(name, "/"):
			require.NoError(t, os.MkdirAll(path, 0o755))
		case isLink:
			require.NoError(t, os.Symlink(target, path))
		case strings.HasPrefix(content, "#!"):
			require.NoError(t, os.WriteFile(path, []byte(content), 0o755))
		default:
			require.NoError(t, os.WriteFile(path, []byte(content), 0o644))
		}
	}
	return dir
}

func scan(t *testing.T, dir string, b *api.BuildSpec) stamp {
	t.Helper()
	in, err := locate(dir, b)
	require.NoError(t, err)
	s, err := in.scan(t.Context())
	require.NoError(t, err)
	return s
}

var here = &api.BuildSpec{Context: "."}

func TestSourceFollowsFiles(t *testing.T) {
	base := tree{"Dockerfile": "FROM scratch", "main.go": "1", "lib/a": "1", "link": "-> lib/a"}
	for name, c := range map[string]struct {
		has, change tree
		isSame      bool
	}{
		"nothing":        {isSame: true},
		"content":        {change: tree{"lib/a": "2"}},
		"an empty file":  {change: tree{"b": ""}},
		"a folder":       {change: tree{"b/": ""}},
		"a link":         {change: tree{"link": "-> main.go"}},
		"a link to file": {change: tree{"link": "lib/a"}},
		".git":           {has: tree{".git/index": "1"}, change: tree{".git/index": "2"}},
		"ignored .git":   {tree{".dockerignore": "# git\n/.git\n", ".git/index": "1"}, tree{".git/index": "2"}, true},
		"at any depth":   {tree{".dockerignore": "**/*.log"}, tree{"lib/x.log": ""}, true},
		"only at the top": {
			has: tree{".dockerignore": "*.log"}, change: tree{"lib/x.log": ""},
		},
		"an ignored Dockerfile": {has: tree{".dockerignore": "Dockerfile"}, change: tree{"Dockerfile": "FROM a"}},
		"an exception":          {has: tree{".dockerignore": "*\n!lib/a"}, change: tree{"lib/a": "2"}},
		"beside an exception":   {tree{".dockerignore": "*\n!lib/a"}, tree{"lib/b": "2"}, true},
		"a wild exception":      {has: tree{".dockerignore": "lib\n!**/a"}, change: tree{"lib/x/y/a": ""}},
		"only BuildKit ignores it": {
			has: tree{"Dockerfile.dockerignore": "lib"}, change: tree{"lib/a": "2"},
		},
		"only the legacy builder ignores it": {
			has: tree{".dockerignore": "lib", "Dockerfile.dockerignore": "doc"}, change: tree{"lib/a": "2"},
		},
		"both ignore it": {tree{".dockerignore": "lib", "Dockerfile.dockerignore": "l*"}, tree{"lib/a": "2"}, true},
		"rules that ignore themselves": {
			has:    tree{".dockerignore": "*ignore", "Dockerfile.dockerignore": "*ignore"},
			change: tree{"Dockerfile.dockerignore": "*ignore\nlib"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			before := scan(t, base.with(c.has).write(t, t.TempDir()), here)
			after := scan(t, base.with(c.has).with(c.change).write(t, t.TempDir()), here)
			require.Equal(t, c.isSame, before.ofAnyTool() == after.ofAnyTool())
		})
	}
}

func TestSourceFollowsSpec(t *testing.T) {
	dir := tree{"app/Dockerfile": "FROM a", "other": "FROM b", "same": "FROM a", "link": "-> app"}.write(t, t.TempDir())
	plain, seen := scan(t, dir, &api.BuildSpec{Context: "app"}).ofAnyTool(), map[string]bool{}
	for _, b := range []*api.BuildSpec{
		{Context: "app"},
		{Context: "app", Dockerfile: "../other"},
		{Context: "app", Target: "a"},
		{Context: "app", Contexts: map[string]string{"a": "app"}},
		{Context: "app", Contexts: map[string]string{"b": "app"}},
		{Context: "app", Contexts: map[string]string{"a": "."}},
		{Context: "app", Contexts: map[string]string{"a": "docker-image://a"}},
		{Context: "app", Args: map[string]string{"a": ""}},
		{Context: "app", Args: map[string]string{"a": "bc"}},
		{Context: "app", Args: map[string]string{"ab": "c"}},
		{Context: "app", Secrets: []*api.BuildSecret{{Id: "a", File: "other"}}},
	} {
		source := scan(t, dir, b).ofAnyTool()
		require.False(t, seen[source], b)
		seen[source] = true
	}
	for _, b := range []*api.BuildSpec{
		{Context: "link"}, {Context: "app", Dockerfile: "../same"},
		{Context: "app", Ssh: []string{"default"}, CacheFrom: []string{"a"}, CacheTo: []string{"a"}},
		{Context: "app", Platforms: []string{"linux/arm64"}},
	} {
		require.Equal(t, plain, scan(t, dir, b).ofAnyTool(), b)
	}
	require.True(t, seen[scan(t, dir, &api.BuildSpec{
		Context: "app", Secrets: []*api.BuildSecret{{Id: "a", File: "same"}},
	}).ofAnyTool()], "the value of a secret doesn't count")
}

// Clusters store sources, so another format would make an upgraded orch build everything again.
func TestSourceIsStable(t *testing.T) {
	dir := tree{"Dockerfile": "FROM a", ".dockerignore": "x\n!x/y", "d/run": "#!", "l": "-> d"}.write(t, t.TempDir())
	b := &api.BuildSpec{Context: ".", Target: "t", Args: map[string]string{"a": "b"}}
	const want = "context:0b04c6e36ee0a768cc3036d8f1c04ea2a113452007f0844a9aeb8ba6c1f459a5"
	for name, mode := range map[string]os.FileMode{"Dockerfile": 0o644, ".dockerignore": 0o644, "d": 0o755} {
		require.NoError(t, os.Chmod(filepath.Join(dir, name), mode))
	}
	require.NoError(t, os.Chmod(filepath.Join(dir, "d/run"), 0o755))
	require.Equal(t, want, scan(t, dir, b).former)
	require.Equal(t, []string{"files:691de5a9283f34562802f2f7dce79bc3e3e28bc83cb7eb29432fc6a8b25ce650"},
		scan(t, dir, b).sources())
}

func TestSourceFollowsRights(t *testing.T) {
	dir := tree{"Dockerfile": "", ".dockerignore": "x\n!x/f", "d/f": "", "x/f": ""}.write(t, t.TempDir())
	for _, c := range []struct {
		path     string
		from, to os.FileMode
		isSame   bool
	}{
		{"d/f", 0o644, 0o664, true}, {"d", 0o755, 0o775 | os.ModeSetgid, true}, {".", 0o700, 0o755, true},
		{"d/f", 0o600, 0o644, false}, {"d/f", 0o744, 0o755, false}, {"d/f", 0o755, 0o755 | os.ModeSetuid, false},
		{"d", 0o700, 0o755, false}, {"x", 0o700, 0o755, false},
	} {
		file := filepath.Join(dir, c.path)
		require.NoError(t, os.Chmod(file, c.from))
		before := scan(t, dir, here)
		require.NoError(t, os.Chmod(file, c.to))
		require.NoError(t, os.Chtimes(file, time.Time{}, time.Unix(1, 0)))
		after := scan(t, dir, here)
		require.Equal(t, c.isSame, before.ofAnyTool() == after.ofAnyTool(), c)
		require.Equal(t, before.former, after.former)
	}
}

func TestEachToolHasItsIgnoreFile(t *testing.T) {
	files := tree{"Dockerfile": "", ".dockerignore": "a", ".containerignore": "b"}
	for _, c := range []struct {
		has     tree
		change  string
		unmoved []tool
	}{
		{files, "a", []tool{buildKit, legacyBuilder}},
		{files, "b", []tool{podman}},
		{files.with(tree{"Dockerfile.dockerignore": "c"}), "a", []tool{legacyBuilder}},
		{tree{"Dockerfile": "", "Dockerfile.dockerignore": "c"}, "c", []tool{buildKit, podman}},
	} {
		dir := c.has.write(t, t.TempDir())
		before := scan(t, dir, here)
		after := scan(t, tree{c.change: ""}.write(t, dir), here)
		for i, v := range before.views {
			require.Equal(t, slices.Contains(c.unmoved, tool(i)), slices.Contains(after.sources(), v.source), c)
		}
	}
}

// BuildKit resolves a link inside the folder that it was sent (moby/moby#42108).
func TestALinkedIgnoreFile(t *testing.T) {
	for target, isRead := range map[string]bool{"rules": true, "../rules": false} {
		files := tree{"app/Dockerfile": "", "app/.dockerignore": "-> " + target, "app/rules": "a", "rules": "a"}
		dir, b := files.write(t, t.TempDir()), &api.BuildSpec{Context: "app"}
		before := scan(t, dir, b).views[buildKit].source
		after := scan(t, tree{"app/a": ""}.write(t, dir), b)
		require.Equal(t, isRead, slices.Contains(after.sources(), before), target)
	}
}

func TestNamedContextOfAPackageStaysInside(t *testing.T) {
	dir := tree{"private/key": "", "pkg/Dockerfile": "", "pkg/link": "-> ../private"}.write(t, t.TempDir())
	_, err := locate(dir, &api.BuildSpec{Context: "pkg", Within: "pkg", Contexts: map[string]string{"a": "pkg/link"}})
	require.ErrorContains(t, err, "only build from its own folder")
}

// The scan skips ignored folders. Its twin asks the rules about each folder on the way to a file, as the builders do.
func TestSourceChangesUnlessIgnored(t *testing.T) {
	folder := rapid.SampledFrom([]string{"", "a/", "b/", "a/a/", "a/b/", "ab/a/"})
	name := rapid.SampledFrom([]string{"x", "y.go"})
	path := rapid.Custom(func(t *rapid.T) string { return folder.Draw(t, "folder") + name.Draw(t, "name") })
	rule := rapid.Custom(func(t *rapid.T) string {
		parts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "x", "*", "**", "*.go", "a?", "[ab]"}), 1, 3)
		return rapid.SampledFrom([]string{"", "!"}).Draw(t, "sign") + strings.Join(parts.Draw(t, "parts"), "/")
	})
	rapid.Check(t, func(r *rapid.T) {
		files := tree(rapid.MapOfN(path, rapid.Just("1"), 1, 5).Draw(r, "files"))
		changed := rapid.SampledFrom(slices.Sorted(maps.Keys(files))).Draw(r, "changed")
		rules := strings.Join(rapid.SliceOfN(rule, 0, 4).Draw(r, "rules"), "\n")
		dir := files.with(tree{"Dockerfile": "", ".dockerignore": rules}).write(r, t.TempDir())
		in, err := locate(dir, here)
		require.NoError(r, err)
		before, err := in.scan(t.Context())
		require.NoError(r, err)
		tree{changed: "2"}.write(r, dir)
		after, err := in.scan(t.Context())
		require.NoError(r, err)

		filters, err := readFilters(filepath.Join(dir, ".dockerignore"))
		require.NoError(r, err)
		isIgnored, parts := false, strings.Split(changed, "/")
		for i := range parts {
			isIgnored, filters, err = filters.match(filepath.Join(parts[:i+1]...))
			require.NoError(r, err)
		}
		require.Equal(r, isIgnored, before.ofAnyTool() == after.ofAnyTool())
	})
}

func TestLocateRefuses(t *testing.T) {
	base := tree{"private/Dockerfile": "", "private/key": "", "pkg/app/Dockerfile": "", "pkg2/Dockerfile": ""}
	const outside = "a package can only build from its own folder"
	for name, c := range map[string]struct {
		files               tree
		context, dockerfile string
		want                string
	}{
		"nothing":              {files: tree{"pkg/app/key": "-> ../../private/key"}, context: "pkg/app"},
		"a link in the folder": {files: tree{"pkg/link": "-> app"}, context: "pkg/link"},
		"no context":           {context: "pkg/none", want: "is not a folder"},
		"no Dockerfile":        {context: "pkg", want: "there is no file"},
		"a similar name":       {context: "pkg2", want: outside},
		"a linked context":     {files: tree{"pkg/link": "-> ../private"}, context: "pkg/link", want: outside},
		"a linked Dockerfile":  {files: tree{"pkg/Dockerfile": "-> ../private/key"}, context: "pkg", want: outside},
		"a link on the way":    {tree{"pkg/link": "-> ../private"}, "pkg", "link/key", outside},
		"a linked ignore file": {tree{"pkg/app/.dockerignore": "-> ../../private/key"}, "pkg/app", "", outside},
	} {
		t.Run(name, func(t *testing.T) {
			dir := base.with(c.files).write(t, t.TempDir())
			_, err := locate(dir, &api.BuildSpec{Context: c.context, Dockerfile: c.dockerfile, Within: "pkg"})
			if c.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.want)
			}
		})
	}
}

func TestAdvice(t *testing.T) {
	dir := tree{"app/Dockerfile": "", "app/.dockerignore": "out", "app/a.plan": "", "app/out/a.plan": "", "a.plan": ""}.
		write(t, t.TempDir())
	for file, isAdvised := range map[string]bool{"app/a.plan": true, "app/out/a.plan": false, "a.plan": false} {
		var log bytes.Buffer
		AdviseOn(&log, stackOf(&api.BuildSpec{Context: "app"}), dir, filepath.Join(dir, file))
		require.Equal(t, isAdvised, strings.HasSuffix(log.String(), "app/.dockerignore:\n  a.plan\n"), file)
		require.Equal(t, isAdvised, log.Len() > 0, file)
	}
}
