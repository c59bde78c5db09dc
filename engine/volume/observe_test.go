package volume_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/volume"
)

func empty(h *api.HostVolume) *api.HostVolume   { h.Empty = true; return h }
func unowned(h *api.HostVolume) *api.HostVolume { h.Unowned = true; return h }

func TestWhatIsGone(t *testing.T) {
	type holds = []*api.HostVolume
	for name, c := range map[string]struct {
		row  func(*api.Volume)
		held holds
		want string
	}{
		"the same folder":         {held: holds{held(0, "m")}, want: "ok"},
		"absent":                  {want: "missing"},
		"created again":           {held: holds{empty(held(0, "x"))}, want: "missing"},
		"emptied by its task":     {held: holds{empty(held(0, "m"))}, want: "ok"},
		"put back":                {held: holds{held(0, "x")}, want: "ok"},
		"put back without labels": {held: holds{unowned(held(0, "x"))}, want: "unowned"},
		"created without labels":  {held: holds{empty(unowned(held(0, "x")))}, want: "missing"},
		"unreadable":              {held: holds{held(0, "")}, want: "ok"},
		"adopted":                 {func(v *api.Volume) { v.Adopted = true }, holds{unowned(held(0, "m"))}, "ok"},
		"empty all along":         {func(v *api.Volume) { v.Empty = true }, holds{empty(held(0, "x"))}, "ok"},
		"of a silent runtime":     {row: func(v *api.Volume) { v.Runtime = api.RuntimeProcess }, want: "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "a")
			r.put("a", func(v *api.Volume) {
				if c.row != nil {
					c.row(v)
				}
			})
			r.report("a", c.held...)
			r.has("data@0 a " + c.want)
			if c.want != "ok" {
				require.Equal(t, "m", r.view().CopyOn(data, "a").Mark)
				r.report("a", held(0, "m"))
				r.has("data@0 a ok")
			}
		})
	}
}

// An operator adopts data, and an empty volume takes its place before its node reports again.
func TestAnAdoptedVolumeIsReplacedAtOnce(t *testing.T) {
	for name, change := range map[string]func(*api.Volume){
		"the row had data":        func(*api.Volume) {},
		"the row was empty":       func(v *api.Volume) { v.Empty = true },
		"the row is new":          func(v *api.Volume) { v.Exists, v.Mark = false, "" },
		"the row is new per node": func(v *api.Volume) { v.Exists, v.Mark, v.PerNode = false, "", true },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "a")
			r.put("a", change)
			r.report("a", unowned(held(0, "x")))
			adopted, err := volume.Adopt(r.view(), &api.VolumeRequest{Volume: data, Node: "a"}, "ann", r.Now)
			r.must(err)
			r.commit(volume.Command(adopted))
			r.report("a", empty(unowned(held(0, "y"))))
			r.has("data@0 a missing")
			r.report("a", unowned(held(0, "x")))
			r.has("data@0 a ok")
		})
	}
}

func TestAReportOnlyCountsForRowsThatItsAgentKnew(t *testing.T) {
	r := newRig(t, "a", "b")
	before := r.view().Index()
	r.put("a")
	for _, index := range []uint64{before, r.view().Index() + 1} {
		report := &api.VolumeReport{Index: index, Runtimes: []string{api.RuntimeDocker}}
		require.Nil(t, volume.Observe(r.view(), "a", report, r.Now), "index %d", index)
	}
	r.report("b")
	r.report("b", held(0, "m"), held(7, "x"))
	r.has("data@0 a ok", "data@7 b trash", "data@0 b ok")
	require.Equal(t, []string{"app/db.1"}, r.view().CopyOn(data, "a").Slots)
}

func TestFoundCopies(t *testing.T) {
	r := newRig(t, "a", "b", "c")
	r.put("a", func(v *api.Volume) {
		v.Generation, v.Operation = 1, &api.VolumeOperation{Id: "op", Target: "b", Generation: 2, Step: api.VolumeCopy}
	})
	r.report("b", held(2, "incoming"), held(0, "older"))
	r.report("c", unowned(held(0, "x")), &api.HostVolume{Id: "app/x\x00y"}, &api.HostVolume{Id: "/x"},
		&api.HostVolume{Id: "app//srv", Kind: api.VolumeFolder})
	r.has("data@1 a ok", "data@0 b trash", "data@0 c unowned")
	require.Nil(t, r.view().TrashedVolumes()[0].Trash.Until, "nobody has said that it may be deleted")
	r.report("c")
	r.has("data@1 a ok", "data@0 b trash")
}

// A row goes on listing the slot of a global service that has dropped its mount.
func TestAnOlderCopyIsOnlyLeftToAGlobalServiceThatMountsIt(t *testing.T) {
	for want, mounts := range map[string][]string{"data@0 b ok": {"data"}, "data@0 b trash": nil} {
		t.Run(want, func(t *testing.T) {
			r := newRig(t, "a")
			r.Strategy = simtest.Rolling{}
			global := func(mounts ...string) *api.ServiceSpec {
				s := service("log", 0, mounts...)
				s.Mode = api.ModeGlobal
				return s
			}
			r.run(service("db", 1, "data"))
			r.run(service("db", 1, "data"), global("data"))
			r.run(service("db", 1, "data"), global(mounts...))
			imported := proto.CloneOf(r.view().CopyOn(data, "a"))
			require.Equal(t, []string{"app/db.1", "app/log.a"}, imported.Slots)
			imported.Generation = 1
			r.commit(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{imported}}))

			r.join("b")
			r.report("b", held(0, "older"))
			r.has("data@1 a ok", want)
		})
	}
}

func TestAFoundCopyOfARemovedStackIsDiscardedAsDeclared(t *testing.T) {
	r := newRig(t, "a")
	cache := &api.HostVolume{Id: "app/cache", Runtime: api.RuntimeDocker, OnRemove: api.OnRemoveDelete}
	r.report("a", held(0, "m"), cache)
	r.has("data@0 a ok", "cache@0 a trash")
}

func TestFoundCopiesAreBounded(t *testing.T) {
	r := newRig(t, "a")
	var all []*api.HostVolume
	for i := range 1100 {
		all = append(all, &api.HostVolume{Id: fmt.Sprint("app/v", i), Runtime: api.RuntimeDocker, Unowned: i < 200})
	}
	r.report("a", all...)
	require.Len(t, r.view().Volumes(), 1000)
	require.NotNil(t, r.view().CopyOn("app/v1099", "a"), "the cluster's own come first")
}

func TestAReturningHostIsRecognized(t *testing.T) {
	for name, c := range map[string]struct {
		gone, joins string // "a" is down or removed, and then a node joins; "b" has been there all along
		replica     bool
		held        *api.HostVolume
		want        string // the node of the row
	}{
		"by its mark":                    {gone: "down", joins: "z", held: held(0, "m"), want: "z"},
		"by its mark, among replicas":    {gone: "removed", joins: "z", replica: true, held: held(0, "m"), want: "z"},
		"by its name":                    {gone: "removed", joins: "a", replica: true, held: held(0, "x"), want: "a'"},
		"as the only candidate":          {gone: "removed", joins: "z", held: held(0, "x"), want: "z"},
		"not as one of two candidates":   {gone: "removed", joins: "z", replica: true, held: held(0, "x"), want: "a"},
		"not while the node may return":  {gone: "down", joins: "z", held: held(0, "x"), want: "a"},
		"not while the node is up":       {joins: "z", held: held(0, "m"), want: "a"},
		"not by an empty copy":           {gone: "removed", joins: "a", held: empty(held(0, "m")), want: "a"},
		"not by another generation":      {gone: "removed", joins: "a", held: held(1, "m"), want: "a"},
		"not by an unowned copy":         {gone: "removed", joins: "a", held: unowned(held(0, "x")), want: "a"},
		"not by another host's leftover": {gone: "removed", held: held(0, "x"), want: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, "a", "b", "c")
			r.put("a")
			if r.Now = r.Now.Add(time.Hour); c.replica {
				r.put("c", func(v *api.Volume) { v.Mark = "other" })
				r.must(r.NodeRemove("c"))
			}
			if c.gone != "" {
				r.must(r.NodeDown("a"))
			}
			if c.gone == "removed" {
				r.must(r.NodeRemove("a"))
			}
			reporter := "b"
			if c.joins != "" {
				r.join(c.joins)
				reporter = r.view().NodeNamed(c.joins).Id
			}
			r.report(reporter, c.held)
			r.tend()
			require.Equal(t, c.want, r.view().Copies(data)[0].NodeId)
		})
	}
}

func TestAHostIsRecognizedWhenItsOldNodeIsRemovedLater(t *testing.T) {
	r := newRig(t, "a")
	r.put("a")
	r.must(r.NodeDown("a"))
	r.Now = r.Now.Add(time.Hour)
	r.join("z")
	r.report("z", held(0, "x"))
	r.tend()
	r.has("data@0 a unreachable", "data@0 z ok")
	r.Now = r.Now.Add(time.Hour)
	r.must(r.NodeRemove("a"))
	r.tend()
	r.has("data@0 z ok")
	require.Equal(t, []string{"app/db.1"}, r.view().CopyOn(data, "z").Slots)
}

func TestAServiceReturnsWithItsHost(t *testing.T) {
	for _, sources := range [][]string{{"data", "/srv/up"}, {"/srv/up"}} {
		for _, wiped := range []bool{false, true} {
			r := newRig(t, "a", "b")
			r.run(service("db", 1, sources...))
			r.must(r.NodeRemove("a"))
			r.pass(time.Hour)
			r.serves()
			if wiped {
				r.Erase("a", "")
				r.PutCopy("a", "/srv/up", "")
			}
			r.join("a")
			if r.pass(time.Hour); wiped {
				r.serves()
				require.True(t, r.view().CopyOn("app//srv/up", "a'").Missing)
				continue
			}
			r.serves("a'")
			require.Equal(t, "a'", r.view().Slot("app/db.1").NodeId)
			require.Len(t, r.view().Volumes(), len(sources))
		}
	}
}

func TestAGlobalServiceKeepsOneRowOnAReturningHost(t *testing.T) {
	r := newRig(t, "a", "b")
	logs := service("logs", 0, "data", "/var/spool/logs")
	logs.Mode = api.ModeGlobal
	r.run(logs)
	r.must(r.NodeRemove("a"))
	r.pass(time.Hour)
	r.join("a")
	r.pass(time.Hour)
	r.serves("a'", "b")
	r.has("data@0 a' ok", "data@0 b ok", "/var/spool/logs@0 a' ok", "/var/spool/logs@0 b ok")
	r.removeStack()
	r.has("data@0 a' ok", "data@0 b ok")
}

func TestATaskShowsThatItsVolumeExists(t *testing.T) {
	r := newRig(t)
	r.joinOld("a")
	r.run(service("db", 1, "data", "cache"))
	r.has("data@0 a ok", "cache@0 a ok")
	r.removeStack()
	r.has("data@0 a ok") // the agent deletes the other one, as it always has
}

func TestAnUnownedCopyOfAGlobalServiceStaysWithItsNode(t *testing.T) {
	r := newRig(t, "a")
	db := service("db", 0, "data")
	db.Mode = api.ModeGlobal
	_, err := r.Apply(stack(db), "run")
	r.must(err)
	r.put("a", func(row *api.Volume) {
		row.PerNode, row.Slots = true, []string{"app/db.a"}
		row.Exists, row.Mark = false, ""
	})
	unowned := held(0, "m")
	unowned.Unowned = true
	r.report("a", unowned)
	r.must(r.NodeDown("a"))
	r.join("b")
	r.report("b", unowned)
	require.Len(t, r.view().VolumesAt("a"), 1)
}
