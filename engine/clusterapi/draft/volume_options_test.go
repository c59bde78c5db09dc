package draft

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

func TestOptionsOfAnExistingVolume(t *testing.T) {
	on := func(disk string) *api.StackSpec {
		stack := app("db data")
		stack.Volumes[0].Options = map[string]string{"device": disk, "o": "bind"}
		return stack
	}
	const accepted, warned, refused = "accepted", "warned", "refused"
	for name, c := range map[string]struct {
		actual, next, want    string // the stack runs with /a; no actual disk: the agent reports none
		isRemoved, isRollback bool
	}{
		"unchanged":                   {actual: "/a", next: "/a", want: accepted},
		"changed":                     {actual: "/a", next: "/b", want: refused},
		"changed, with an old agent":  {next: "/b", want: refused},
		"changed after a removal":     {actual: "/a", next: "/b", isRemoved: true, want: refused},
		"unchanged after a removal":   {actual: "/a", next: "/a", isRemoved: true, want: accepted},
		"a rollback":                  {actual: "/a", next: "/b", isRollback: true, want: warned},
		"a change was never applied":  {actual: "/b", next: "/a", want: warned},
		"that change is taken back":   {actual: "/b", next: "/b", want: accepted},
		"the same disk, spelled anew": {actual: "/a", next: "/a/", want: accepted},
	} {
		t.Run(name, func(t *testing.T) {
			w := clusterOf(t, on("/a"))
			if c.isRemoved {
				remove := &api.SetStack{Name: "app", Action: api.StackRemove}
				_, err := w.Propose(&api.Command{Kind: &api.Command_SetStack{SetStack: remove}})
				succeed(t, err)
				succeed(t, w.Settle())
			}
			v := w.State.View()
			row := proto.CloneOf(v.Copies("app/data")[0])
			if c.actual != "" {
				row.OptionsHash = api.OptionsHash("local", on(c.actual).Volumes[0].Options)
			}
			fork := v.Fork()
			fork.Apply(v.Index()+1, &api.Command{Version: state.CommandSet,
				Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{Put: []*api.Volume{row}}}})
			d := &Draft{Release: &api.Release{Stack: "app", Spec: on(c.next)}, isRollback: c.isRollback}
			got := accepted
			if err := d.checkData(fork.View()); err != nil {
				got = refused
				require.ErrorContains(t, err, "`orch volume rm app/data`")
				require.Regexp(t, "give the volume a new name.* only works while no other stack", err.Error())
			} else if len(d.Warnings) > 0 {
				got = warned
			}
			require.Equal(t, c.want, got)
		})
	}
}

func TestChangedFilesOfAnExistingVolumeGetAWarning(t *testing.T) {
	with := func(digest string) *api.StackSpec {
		stack := app("db data")
		stack.Services[0].Task.Mounts[0].Target = "/My Files (old)"
		stack.Configs = []*api.ConfigSpec{{Name: "c/a.conf", Digest: digest}}
		stack.Volumes[0].Files = []*api.FileRef{{Name: "c/a.conf", Path: "a.conf", Digest: digest}}
		return stack
	}
	w := clusterOf(t, with("1"))
	d, err := check(w, with("1"))
	succeed(t, err)
	d.noteChangedFiles(w.State.View(), with("1"))
	require.Empty(t, d.Warnings)
	d, err = check(w, with("2"))
	succeed(t, err)
	d.noteChangedFiles(w.State.View(), with("1"))
	require.Len(t, d.Warnings, 1)
	require.Contains(t, d.Warnings[0], "does NOT get the changes to a.conf: ")
	require.Contains(t, d.Warnings[0], "`orch cp FILE 'app/db:/My Files (old)/'`")

	old := with("2")
	old.Volumes[0].Files = append(old.Volumes[0].Files, &api.FileRef{Path: "local.yaml", Digest: "1"})
	d.Warnings = nil
	d.noteChangedFiles(w.State.View(), old)
	require.Len(t, d.Warnings, 1)
	require.Contains(t, d.Warnings[0], "does NOT delete local.yaml")
	require.NotContains(t, d.Warnings[0], "orch cp")
}
