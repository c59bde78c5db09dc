package draft

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// app is like stackOf for services that are separated by commas, and whose names may have placeholders.
func app(text string) *api.StackSpec {
	fill := strings.NewReplacer("SLOT", api.TaskPlaceholder("slot"), "NODE", api.TaskPlaceholder("node"),
		"SERVICE", api.TaskPlaceholder("service"))
	return stackOf("app", strings.Split(fill.Replace(text), ", ")...)
}

func TestDetached(t *testing.T) {
	// The position of a word is its target. "!" needs a confirmation, and "=" doesn't.
	for name, c := range map[string]struct {
		earlier, runs, action, next, want string
		edit                              func(*api.StackSpec)
		empty, silent, rollback, blind    bool
		filled                            string // the nodes that have files in a source without a row
	}{
		"unchanged":       {runs: "db data /srv", next: "db data /srv/"},
		"another replica": {runs: "db d-SLOT", next: "db d-SLOT x2"},
		"another mount":   {runs: "db data", next: "db data logs"},
		"renamed service": {runs: "db data", next: "cache other, pg data"},
		"renamed volume": {runs: "db data @b", next: "db new",
			want: `! db gets the empty volume "new" at /0; its data is kept in volume "data" (2 KiB on b)`},
		"both renamed":            {runs: "db data", next: "pg new", want: "! pg gets the empty"},
		"named after its service": {runs: "db SERVICE", next: "pg SERVICE", want: "! pg gets the empty"},
		"empty volume":            {runs: "db data", next: "db new", empty: true},
		"silent node":             {runs: "db data", next: "db new", silent: true, want: "! db"},
		"per slot":                {runs: "db d", next: "db d-SLOT", want: `! db gets the empty volume "d-{slot}"`},
		"the slot's name":         {runs: "db d-1", next: "db d-SLOT x2"},
		"the node's name":         {runs: "db d-a @a", next: "db d-NODE @a"},
		"only the first slot":     {runs: "db d-SLOT x2", next: "db d-1", want: "= db"},
		"global":                  {runs: "db data global", next: "db new global", want: "! db"},
		"to a bind":               {runs: "db data", next: "db /srv", want: "! db gets folder /srv at /0, which may"},
		"another folder":          {runs: "db /srv/a", next: "db /srv/b", want: "! db gets folder /srv/b"},
		"a folder that it reads":  {runs: "db /srv/a:ro", next: "db /srv/b:ro"},
		"a filled folder":         {runs: "db /a", next: "db /b", filled: "ab", want: "= db gets folder /b at /0;"},
		"a filled external one":   {runs: "db data", next: "db ext:x", filled: "ab", want: "= db"},
		"filled on one node":      {runs: "db /a @a", next: "db /b", filled: "a", want: "! db"},
		"filled on its node":      {runs: "db /a @a", next: "db /b @a", filled: "a", want: "= db"},
		"filled beside its data":  {runs: "db /a data @a", next: "db /b data", filled: "a", want: "= db"},
		"a viewer's guess":        {runs: "db /a", next: "db /b", filled: "ab", blind: true, want: "! db"},
		"its name in Docker":      {runs: "db data", next: "db ext:orch_app_data"},
		"its folder as a device": {runs: "db /srv", next: "db data",
			edit: func(s *api.StackSpec) { s.Volumes[0].Options = map[string]string{"device": "/srv", "o": "bind"} }},
		"unpinned": {runs: "db data", next: "db data", want: `! db gets volume "data" at /0, which no longer ties`,
			edit: func(s *api.StackSpec) { s.Volumes[0].Unpinned = true }},
		"on NFS": {runs: "db data", next: "db data", want: "! db",
			edit: func(s *api.StackSpec) { s.Volumes[0].Options = map[string]string{"type": "nfs", "device": ":/x"} }},
		"unpinned on its node": {runs: "db data @a", next: "db data @a",
			edit: func(s *api.StackSpec) { s.Volumes[0].Unpinned = true }},
		"an unpinned folder": {runs: "db /srv", next: "db /srv", filled: "a", want: "! db",
			edit: func(s *api.StackSpec) { s.Services[0].Task.Mounts[0].Unpinned = true }},
		"a folder on every node": {runs: "db /srv", next: "db /srv", filled: "ab",
			edit: func(s *api.StackSpec) { s.Services[0].Task.Mounts[0].Unpinned = true }},
		"all renamed, further in": {runs: "db data", next: "pg new", want: "! pg",
			edit: func(s *api.StackSpec) { s.Services[0].Task.Mounts[0].Target = "/0/pg" }},
		"another target": {runs: "db data @a", next: "db @a data", want: "! db no longer has a mount at /0"},
		"the program follows": {runs: "db data @a", next: "db @a data", want: "= db",
			edit: func(s *api.StackSpec) { s.Services[0].Task.Env = map[string]string{"PGDATA": "/1/pg"} }},
		"the program follows a rename": {runs: "db data @a", next: "db @a d-SLOT", want: "= db",
			edit: func(s *api.StackSpec) {
				s.Volumes[0].RenamedFrom, s.Services[0].Task.Env = "data", map[string]string{"PGDATA": "/1/pg"}
			}},
		"dropped":             {runs: "db data, dump data:ro", next: "db, dump data:ro", want: "! db no longer"},
		"dropped by a reader": {runs: "db data, dump data:ro", next: "db data, dump", want: "= dump no longer"},
		"removed service":     {runs: "db data, web", next: "web", want: "= db is removed"},
		"removed reader":      {runs: "db data, dump data:ro", next: "db data"},
		"back to old data":    {earlier: "pg data", runs: "db new", next: "db data", want: `= db gets volume "data"`},
		"rollback of a mount": {runs: "db data", next: "db", rollback: true, want: "= db"},
		"rollback to nothing": {runs: "db data", next: "db old", rollback: true, want: "! db"},
		"stopped stack":       {runs: "db data", action: api.StackStop, next: "db new", want: "! db"},
		"removed stack":       {runs: "db data", action: api.StackRemove, next: "db new", want: "! db"},
		"removed stack, all renamed": {runs: "db data", action: api.StackRemove, next: "pg new",
			want: `= db is removed; its data is kept in volume "data"`},
		"removed stack, renamed service": {runs: "db data", action: api.StackRemove, next: "pg data"},
		"one copy for the first slot": {runs: "db d x2 @a", next: "db d-SLOT x2 @a",
			want: `! db.2 gets the empty volume "d-2"`,
			edit: func(s *api.StackSpec) { s.Volumes[0].RenamedFrom = "d" }},
		"renamed away from its copy": {runs: "x c:shared @a, y c:shared @a", next: "x c:shared @a, z c:shared @b",
			want: `! z gets the empty volume "c" at /0; its data is kept in volume "c" (2 KiB on a)`},
		"global away from its copy": {runs: "db data @a", next: "db data global @b", want: "! db"},
		"global on another node":    {runs: "db data global @a", next: "db data global @b", want: "! db"},
		"global, renamed and moved": {runs: "db data global @a", next: "pg data global @b", want: "! pg"},
		"global after a removal":    {runs: "db data @a", action: "remove", next: "db data global @b", want: "! db"},
		"global on fewer nodes":     {runs: "db data global", next: "db data global @b"},
		"global beside a user":      {runs: "db data @a", next: "db data @a, scan data global @b"},
		"global beside its copy":    {runs: "db data @a", next: "db data global"},
		"renamed beside its copy":   {runs: "x c:shared @a, y c:shared @b", next: "x c:shared @a, z c:shared @b"},
		"renamed to another copy": {runs: "x c:shared @a, y c:shared @b", next: "x c:shared @a, z c:shared @a",
			want: `= z gets volume "c" at /0; its data is kept in volume "c" (2 KiB on b)`},
		"stack that returns to its name in Docker": {runs: "db data", action: api.StackRemove,
			next: "db logs ext:orch_app_data"},
		"stack that returns": {runs: "db data", action: api.StackRemove, next: "db data logs"},
	} {
		t.Run(name, func(t *testing.T) {
			history := []*api.StackSpec{app(c.runs)}
			if c.earlier != "" {
				history = []*api.StackSpec{app(c.earlier), app(c.runs)}
			}
			w := clusterOf(t, history...)
			if c.action != "" {
				succeed(t, w.SetStack("app", c.action))
				succeed(t, w.Settle())
			}
			release := &api.Release{Stack: "app", Spec: app(c.next)}
			d := &Draft{Release: release, isRollback: c.rollback, isBlind: c.blind}
			if c.edit != nil {
				c.edit(d.Release.Spec)
			}
			succeed(t, d.resolveVolumes(w.State.View()))
			got := d.Detached(w.State.View(), func(row *api.Volume) *api.HostVolume {
				if c.silent || !row.Exists && !strings.Contains(c.filled, row.NodeId) {
					return nil
				}
				return &api.HostVolume{Empty: c.empty, Size: proto.Uint64(2048)}
			})
			if c.want == "" {
				require.Empty(t, got)
				return
			}
			require.Len(t, got, 1)
			require.Contains(t, got[0].Text, c.want[2:])
			require.Equal(t, c.want[0] == '!', got[0].StartsEmpty)
		})
	}
}

func TestAMountOverAnImagesVolumeStartsEmpty(t *testing.T) {
	w := clusterOf(t, app("db data"))
	task := w.State.View().TasksOf("app/db")[0]
	status := proto.CloneOf(task.Status)
	status.ImageVolumes = []string{"/1"}
	reports := &api.Reports{Reports: []*api.ReportStatus{{NodeId: task.NodeId, Statuses: []*api.TaskStatus{status}}}}
	_, err := w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}})
	succeed(t, err)
	detached := func(next string) []*api.DetachedData {
		d := &Draft{Release: &api.Release{Stack: "app", Spec: app(next)}}
		succeed(t, d.resolveVolumes(w.State.View()))
		return EmptyStarts(d.Detached(w.State.View(), func(*api.Volume) *api.HostVolume { return nil }))
	}
	require.Empty(t, detached("db data x2"))
	got := detached("db data pg")
	require.Len(t, got, 1)
	require.Contains(t, got[0].Advice, "`orch cp app/db.1:/1 FOLDER`")
}

func TestARenameIsAdvisedWhereItKeepsTheData(t *testing.T) {
	const both = `add renamed_from = "a" to the volume (in Compose, x-orch-renamed-from: a), ` +
		"or run `orch volume rename app/a b` first."
	const export = "orch volume export"
	for _, c := range []struct {
		runs, next, want, from string
		removed, rollback      bool
	}{
		{runs: "db a", next: "db b", want: both},
		{runs: "db a", next: "pg b", want: both},
		{runs: "db a global", next: "db b global", want: both},
		{runs: "db a", next: "db b-SLOT", want: "`orch volume rename app/a b-1`"},
		{runs: "db a-SLOT", next: "db b", want: `renamed_from = "a-1"`, from: "a-1"},
		{runs: "db a-SLOT x2", next: "db b-SLOT x2", want: "set the volume's renamed_from to its previous name."},
		{runs: "db a-SLOT global", next: "db b-SLOT global", want: "its previous name."},
		{runs: "db a", next: "db b", removed: true, want: "x-orch-renamed-from: a)."},
		{runs: "db a", next: "db b", rollback: true, want: "To keep the data, run `orch volume rename app/a b`"},
		{runs: "db a x2 max=1", next: "db b-SLOT x2", want: export},
		{runs: "db a-SLOT x2", next: "db b x2", want: export},
		{runs: "db a, dump a:ro", next: "db b, dump a:ro", want: export},
		{runs: "db /srv", next: "db b", want: export},
		{runs: "db ext:a", next: "db b", want: export},
		{runs: "db a", next: "db ext:b", want: export},
	} {
		t.Run(c.runs+" to "+c.next, func(t *testing.T) {
			w := clusterOf(t, app(c.runs))
			if c.removed {
				succeed(t, w.SetStack("app", api.StackRemove))
				succeed(t, w.Settle())
			}
			detached := func(from string) []*api.DetachedData {
				d := &Draft{Release: &api.Release{Stack: "app", Spec: app(c.next)}, isRollback: c.rollback}
				d.Release.Spec.Volumes[0].RenamedFrom = from
				succeed(t, d.resolveVolumes(w.State.View()))
				return d.Detached(w.State.View(), func(*api.Volume) *api.HostVolume { return nil })
			}
			require.Contains(t, detached("")[0].Advice, c.want)
			if c.want != export {
				require.Empty(t, detached(cmp.Or(c.from, app(c.runs).Volumes[0].Name)))
			}
		})
	}
}

func TestAdviceCoversAllReplicas(t *testing.T) {
	for _, c := range []struct{ runs, next, want string }{
		{"db a x2 @a", "db b-SLOT x2 @a", "`orch volume rename app/a b-1` first. Only the first replica gets it."},
		{"db a x2 max=1", "db b-SLOT x2", "save each copy, as with `orch volume export app/a FILE --node a`, " +
			"and run `orch volume import app/b-1 FILE` and so on after you deploy."},
		{"db /srv", "db b", ", and run `orch volume import app/b FILE` after you deploy."},
	} {
		v, d := clusterOf(t, app(c.runs)).State.View(), &Draft{Release: &api.Release{Stack: "app", Spec: app(c.next)}}
		succeed(t, d.resolveVolumes(v))
		require.Contains(t, d.Detached(v, func(*api.Volume) *api.HostVolume { return nil })[0].Advice, c.want)
	}
}

func TestMountAtLooksIntoFolders(t *testing.T) {
	task := &api.TaskSpec{Mounts: []*api.Mount{
		{Type: api.MountBind, Source: "/srv", Target: "/app/"}, {Type: api.MountVolume, Source: "v", Target: "/app/v"},
	}}
	require.Equal(t, "/srv/data", mountAt(task, "/app/data").GetSource())
	require.Nil(t, mountAt(task, "/app/v/data"))
}

func TestChangesSayWhatIsKept(t *testing.T) {
	changes := spec.Changes(&api.StackSpec{
		Volumes: []*api.VolumeSpec{{Name: "kept"}}, Secrets: []*api.SecretSpec{{Name: "kept"}},
		Networks: []*api.NetworkSpec{{Name: "gone"}, {Name: "kept", External: true}, {Name: "other/kept"}},
		Configs:  []*api.ConfigSpec{{Name: "gone"}, {Name: "kept", External: true}},
	}, &api.StackSpec{})
	require.Len(t, changes, 7)
	for _, c := range changes {
		require.Equal(t, api.ChangeDelete, c.Action)
		require.Equal(t, c.Name != "gone", c.Kept, c)
	}
}

func TestLeavingDataThatNoPlaybookDeclares(t *testing.T) {
	fromImage := func(text string) *api.StackSpec {
		stack := app(text)
		stack.Services[0].Task.Mounts[0].FromImage = true
		return stack
	}
	folder := app("db")
	folder.Services[0].Task.Configs = []*api.FileRef{{Path: "/0/a", Folder: "/0"}}
	for name, c := range map[string]struct {
		runs, next *api.StackSpec
		rollback   bool
		want       string
	}{
		"a rollback without the volume": {fromImage("db a-SLOT"), app("db"), true, "`orch volume export app/a-1 "},
		"a renamed service": {fromImage("db a-SLOT"), fromImage("pg b-SLOT"), false,
			"To keep the data, run `orch volume rename app/a-1 b-1` first."},
		"renamed replicas": {fromImage("db a-SLOT x2"), fromImage("pg b-SLOT x2"), false,
			"run `orch volume rename app/a-1 b-1` first, and likewise for each other replica."},
		"a folder of configs": {app("db a:ro"), folder, false, "add its files to the folder"},
	} {
		t.Run(name, func(t *testing.T) {
			v := clusterOf(t, c.runs).State.View()
			if len(v.VolumesOf("app")) == 0 { // as after an import
				v = clusterOf(t, app("db a"), c.runs).State.View()
			}
			d := &Draft{Release: &api.Release{Stack: "app", Spec: c.next}, isRollback: c.rollback}
			succeed(t, d.resolveVolumes(v))
			got := EmptyStarts(d.Detached(v, func(*api.Volume) *api.HostVolume { return nil }))
			require.Len(t, got, 1)
			require.Contains(t, got[0].Advice, c.want)
		})
	}
}

func TestARollbackOnlyKeepsAVolumeThatHasWorked(t *testing.T) {
	first, next := app("db"), app("db")
	spec.SetImageVolumes(next, next.Services[0], []string{"/data"})
	w := clusterOf(t, first)
	_, err := w.Apply(next, "run")
	succeed(t, err)
	for _, want := range [][]string{nil, {"/data"}} {
		d := &Draft{Release: &api.Release{Stack: "app", Spec: app("db")}, isRollback: true}
		d.carryImageVolumes(w.State.View())
		require.Equal(t, want, spec.ImageVolumePaths(d.Release.Spec.Services[0].Task))
		succeed(t, w.Advance(time.Minute))
	}
}
