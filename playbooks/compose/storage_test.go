package compose_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// mounts is the result of an import.
type mounts struct {
	stack *api.StackSpec
	at    map[string]string // "volume NAME", "bind PATH" or "config CONTENT" with their options, by SERVICE:TARGET
	notes string
}

// disk is the folder of a project.
type disk string

func newDisk(t *testing.T, files ...string) disk {
	d := disk(filepath.Join(t.TempDir(), "shop"))
	require.NoError(t, os.Mkdir(string(d), 0o755))
	d.write(t, files...)
	return d
}

// write writes files, each with its name as its content.
func (d disk) write(t *testing.T, files ...string) {
	for _, name := range files {
		file := filepath.Join(string(d), name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(name), 0o644))
	}
}

// try imports a project whose services are given as "NAME: VOLUME, VOLUME". A line "volumes: …" stays as it is.
func (d disk) try(t *testing.T, target compose.Target, lines ...string) (*compose.Playbook, error) {
	text := "services:\n"
	for _, line := range lines {
		if name, volumes, _ := strings.Cut(line, ": "); name == "volumes" {
			text += line + "\n"
		} else {
			text += fmt.Sprintf("  %s: {image: app, volumes: [%s]}\n", name, volumes)
		}
	}
	file := filepath.Join(string(d), "compose.yml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	p, err := project.Read(t.Context(), project.Options{Files: []string{file}})
	require.NoError(t, err)
	return compose.Import(p, compose.Options{Deploy: true, Target: target})
}

func (d disk) run(t *testing.T, target compose.Target, lines ...string) mounts {
	t.Helper()
	p, err := d.try(t, target, lines...)
	require.NoError(t, err)
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)})
	require.NoError(t, err, "%s", p.Text)
	out := mounts{stack: r.Spec, at: map[string]string{}, notes: fmt.Sprint(p.Notes)}
	option := func(is bool, name string) string { return map[bool]string{true: " " + name}[is] }
	for _, s := range r.Spec.Services {
		for _, m := range s.Task.Mounts {
			out.at[s.Name+":"+m.Target] = m.Type + " " + strings.Replace(m.Source, string(d), ".", 1) +
				option(m.ReadOnly, "ro") + option(m.Create, "create")
		}
		for _, ref := range s.Task.Configs {
			i := slices.IndexFunc(r.Spec.Configs, func(c *api.ConfigSpec) bool { return c.Name == ref.Name })
			out.at[s.Name+":"+ref.Path] = "config " + string(r.Spec.Configs[i].Content) + option(ref.Writable, "rw")
		}
	}
	return out
}

// deployed returns a stack with mounts such as "web:/data volume data".
func deployed(all ...string) *api.StackSpec {
	stack := &api.StackSpec{}
	for _, line := range all {
		f := strings.Fields(strings.Replace(line, ":", " ", 1))
		i := slices.IndexFunc(stack.Services, func(s *api.ServiceSpec) bool { return s.Name == f[0] })
		if i < 0 {
			i = len(stack.Services)
			stack.Services = append(stack.Services, &api.ServiceSpec{Name: f[0], Task: &api.TaskSpec{Image: "app"}})
		}
		task := stack.Services[i].Task
		task.Mounts = append(task.Mounts, &api.Mount{Target: f[1], Type: f[2], Source: f[3]})
	}
	return stack
}

func TestVolumeNamesDependOnlyOnTheirPaths(t *testing.T) {
	d := newDisk(t)
	lines := []string{
		"a: ./blog/data:/d", "b: ./shop/data:/d", "c: ./data:/d", "d: ../data:/d", "e: ./blog.data:/d",
		"f: ./blog-data:/d", "g: /app/node_modules, /app/client/node_modules", "h: ./g-node_modules:/d",
		"i: ./g/app/node_modules:/d", "j: ./dätä:/d", "k: ./dötö:/d", "l: /m-x", "l-m: /x",
		"n: ./" + strings.Repeat("long/", 20) + "a:/d", "o: ./" + strings.Repeat("long/", 20) + "b:/d",
	}
	all := d.run(t, compose.Target{}, lines...)
	require.Len(t, all.stack.Volumes, len(lines)+1)
	require.Equal(t, "volume data", all.at["c:/d"])
	require.Equal(t, "volume blog.data", all.at["a:/d"])
	for _, line := range lines {
		require.Subset(t, all.at, d.run(t, compose.Target{}, line).at)
	}
	both := d.run(t, compose.Target{}, "a: ./data:/d", "b: data:/d", "volumes: {data: }")
	require.Len(t, both.stack.Volumes, 2)
}

func TestKindsOfNewMounts(t *testing.T) {
	d := newDisk(t, "data/.gitkeep", "state/db.json", "app.db", "Caddyfile", "src/main.c", "a.conf", "../a.conf")
	for _, c := range []struct{ volume, at, here, elsewhere, note string }{
		{"./new:/x", "/x", "bind ./new create", "volume new", ""},
		{"./data:/x", "/x", "bind ./data", "volume data", ""},
		{"./state:/x", "/x", "bind ./state", "volume state", "has the files of ./state"},
		{"./Caddyfile:/x", "/x", "bind ./Caddyfile", "config Caddyfile rw", ""},
		{"./app.db:/x", "/x", "bind ./app.db", "bind ./app.db", "constraints: [node.hostname == NODE]"},
		{"./src:/x", "/x", "bind ./src", "volume src", "add :ro"},
		{string(d) + ":/x", "/x", "bind .", "bind .", "has to exist on the node"},
		{"./a.conf:/x:ro, ../a.conf:/y:ro", "/x", "config a.conf", "config a.conf", ""},
		{"./src:/y, ./src:/x:ro", "/x", "bind ./src ro", "volume src ro", ""},
		{"./src:/y, ./src/main.c:/x:ro", "/x", "bind ./src/main.c ro", "bind ./src/main.c ro", ""},
		{"./new:/y, ./new/sub:/x", "/x", "bind ./new/sub create", "volume new.sub", "not visible"},
		{"/srv/x:/x", "/x", "bind /srv/x create", "bind /srv/x create", ""},
		{"/run/a.sock:/x", "/x", "bind /run/a.sock", "bind /run/a.sock", ""},
		{"{type: bind, source: /srv/x, target: /x}", "/x", "bind /srv/x", "bind /srv/x", ""},
		{"{type: bind, source: /s, target: /x, bind: {create_host_path: true}}", "/x", "bind /s create",
			"bind /s create", ""},
		{"{type: bind, source: /s, target: /x, bind: {create_host_path: false}}", "/x", "bind /s", "bind /s", ""},
	} {
		for local, want := range map[bool]string{true: c.here, false: c.elsewhere} {
			got := d.run(t, compose.Target{Local: local}, "a: "+c.volume)
			require.Equal(t, want, got.at["a:"+c.at], "%s, local: %v", c.volume, local)
			if !local {
				require.Contains(t, got.notes, c.note, c.volume)
			}
		}
	}
}

// Neither the disk nor the size of the cluster changes a deployed mount.
func TestMountsKeepTheirKinds(t *testing.T) {
	const service = "a: ./data:/data, ./conf:/conf, ./a.conf:/a.conf:ro, /cache, /srv/x:/x"
	for _, local := range []bool{false, true} {
		d := newDisk(t, "conf/b.conf", "a.conf")
		first := d.run(t, compose.Target{Local: local}, service)
		d.write(t, "data/rows.bin")
		for _, later := range []bool{false, true} {
			require.Equal(t, first.at, d.run(t, compose.Target{Local: later, Stack: first.stack}, service).at)
		}
	}
}

func TestDataOfEarlierRuns(t *testing.T) {
	type at = map[string]string
	type kept = map[string][]string
	two := deployed("blog:/d volume data", "shop:/d volume shop-data")
	for name, c := range map[string]struct {
		target compose.Target
		lines  []string
		want   at
		note   string
	}{
		"a service is deleted": {compose.Target{Stack: two}, []string{"shop: ./shop/data:/d"},
			at{"shop:/d": "volume shop-data"}, "still replaces"},
		"a new service shares a folder": {compose.Target{Stack: two},
			[]string{"new: ./blog/data:/e:ro", "blog: ./blog/data:/d"},
			at{"new:/e": "volume data ro", "blog:/d": "volume data"}, ""},
		"a new folder has a name that is in use": {compose.Target{Stack: two},
			[]string{"new: ./data:/d", "blog: ./blog/data:/d"},
			at{"new:/d": "bind ./data create", "blog:/d": "volume data"}, ""},
		"the path has changed": {compose.Target{Stack: two}, []string{"shop: ./other:/d"},
			at{"shop:/d": "bind ./other create"}, ""},
		"the target has changed": {compose.Target{Stack: two}, []string{"shop: ./shop/data:/e"},
			at{"shop:/e": "volume shop-data"}, ""},
		"a service is renamed": {compose.Target{Stack: deployed("old:/d volume data")}, []string{"new: ./data:/d"},
			at{"new:/d": "volume data"}, ""},
		"two anonymous volumes were one": {compose.Target{Stack: deployed("a:/x/m volume a-m", "a:/y/m volume a-m")},
			[]string{"a: /x/m, /y/m"}, at{"a:/x/m": "volume a-m", "a:/y/m": "volume a-m"}, "share the volume a-m"},
		"a declared volume stays with its service": {
			compose.Target{Stack: deployed("a:/d volume data", "b:/d volume data")},
			[]string{"a: data:/d", "b: ./data:/d", "volumes: {data: }"},
			at{"a:/d": "volume data", "b:/d": "bind ./data create"}, ""},
		"a host's folder needs no new task": {compose.Target{Stack: deployed("a:/d bind /usr")},
			[]string{"a: /usr:/d"}, at{"a:/d": "bind /usr"}, ""},
		"the stack was removed": {compose.Target{Volumes: kept{"data": {"blog"}, "shop-data": {"shop"}}},
			[]string{"wiki: ./wiki/data:/d", "shop: ./shop/data:/d"},
			at{"wiki:/d": "bind ./wiki/data create", "shop:/d": "volume shop-data"}, "doesn't get the volume data"},
		"nobody knows the users": {compose.Target{Volumes: kept{"data": nil, "shop-data": nil}},
			[]string{"shop: ./shop/data:/d", "blog: ./blog/data:/d"},
			at{"blog:/d": "volume data", "shop:/d": "volume shop-data"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c.target.Local = true
			got := newDisk(t).run(t, c.target, c.lines...)
			require.Equal(t, c.want, got.at)
			require.Contains(t, got.notes, c.note)
		})
	}
	_, err := newDisk(t).try(t, compose.Target{Stack: two}, "blog: ./blog/data:/d", "new: data:/d", "volumes: {data: }")
	require.ErrorContains(t, err, "the volume data has the data of ./blog/data")
	left := newDisk(t).run(t, compose.Target{Volumes: kept{"data": {"blog"}}}, "new: ./data:/d")
	require.NotEqual(t, "volume data", left.at["new:/d"])
}

func TestVolumeUsers(t *testing.T) {
	want := map[string][]string{"data": {"web", "db"}, "/srv/x": {"web"}, "found": nil}
	require.Equal(t, want, compose.VolumeUsers([]*api.VolumeStatus{
		{Id: "shop/data", Slots: []string{"shop/web.1", "shop/web.2"}},
		{Id: "shop/data", Row: &api.Volume{Exists: true, Slots: []string{"shop/db.1"}}},
		{Id: "shop//srv/x", Row: &api.Volume{Exists: true, Slots: []string{"shop/web.1"}}},
		{Id: "shop/found", Row: &api.Volume{Unowned: true}},
		{Id: "shop/planned", Row: &api.Volume{Slots: []string{"shop/web.1"}}},
	}))
}
