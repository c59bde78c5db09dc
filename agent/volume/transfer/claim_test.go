package transfer

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"orch/agent/volume"
	"orch/engine/api"
)

// folderMove is the move of a folder whose source has a file.
type folderMove struct {
	source, target *host
	path           string
}

func newFolderMove(t *testing.T) folderMove {
	m := folderMove{path: filepath.Join(t.TempDir(), "data")}
	m.source, m.target = newHosts(t, runHere)
	write(t, m.source.path(m.row("", 0), 0), "sub/f", "row")
	return m
}

func (m folderMove) row(step string, seq uint64) *api.Volume {
	return moving(api.VolumeFolder, m.path, step, seq)
}

func (m folderMove) order(rows ...*api.Volume) {
	m.source.order(rows...)
	m.target.order(rows...)
}

func TestTargetsThatAreRefused(t *testing.T) {
	for want, prepare := range map[string]func(*testing.T, folderMove, *api.Volume) (other []*api.Volume){
		"is not empty": func(t *testing.T, m folderMove, _ *api.Volume) []*api.Volume {
			write(t, m.path, "lost+found/#12", "theirs")
			return nil
		},
		"task shop/db.1#1 uses": func(_ *testing.T, m folderMove, _ *api.Volume) []*api.Volume {
			m.target.setRunning(mounting(api.MountBind, m.path+"/"))
			return nil
		},
		"belongs to volume blog/": func(_ *testing.T, m folderMove, _ *api.Volume) []*api.Volume {
			return []*api.Volume{{Id: api.VolumeID("blog", m.path), Kind: api.VolumeFolder, NodeId: "target"}}
		},
		"the same folder on both nodes": func(t *testing.T, m folderMove, row *api.Volume) []*api.Volume {
			must(t, os.Mkdir(m.path, 0o755))
			row.Mark, _, _ = volume.Mark(m.path)
			return nil
		},
	} {
		t.Run(want, func(t *testing.T) {
			m := newFolderMove(t)
			row := m.row(api.VolumeCheck, 1)
			m.order(append(prepare(t, m, row), row)...)
			m.target.fails(want)
			if exists(filepath.Join(m.target.node.folderOf(row), claimFile)) {
				t.Error("it is claimed nevertheless")
			}
		})
	}
}

func TestSingleFileIsRefused(t *testing.T) {
	m := newFolderMove(t)
	m.order(moving(api.VolumeFolder, m.path+"/sub/f", api.VolumeCheck, 1))
	m.target.fails("is a single file")
	if exists(m.path) {
		t.Error("a folder was created in its place")
	}
}

// Another volume fails the move while this one is being created.
func TestVolumeOfACancelledStepIsRemoved(t *testing.T) {
	_, target := newHosts(t, runHere)
	row := moving(api.VolumeExternal, "theirs", api.VolumeCheck, 1)
	target.order()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := target.node.claim(ctx, row)
	if target.node.release(t.Context(), ""); exists(target.path(row, 0)) {
		t.Errorf("the volume is left; its claim: %v", err)
	}
}

func TestFolderAfterTheOperation(t *testing.T) {
	committed := func(m folderMove) []*api.Volume {
		v := m.row(api.VolumeStart, 6)
		v.NodeId = "target"
		return []*api.Volume{v}
	}
	failed := func(folderMove) []*api.Volume { return nil }
	for name, c := range map[string]struct {
		existed, changed bool
		rejoined         bool // the host has another node id, whose orders say nothing about the move
		end              func(folderMove) []*api.Volume
		want             string
	}{
		"committed":                   {end: committed, want: "filled"},
		"failed":                      {end: failed, want: "absent"},
		"failed, and it had existed":  {existed: true, end: failed, want: "empty"},
		"unknown after joining again": {rejoined: true, end: failed, want: "filled"},
		"failed, and used since":      {changed: true, end: failed, want: "filled"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newFolderMove(t)
			if c.existed {
				must(t, os.MkdirAll(filepath.Join(m.path, "lost+found"), 0o711))
			}
			for i, step := range []string{api.VolumeCheck, api.VolumeCopy, api.VolumeLastPass} {
				m.order(m.row(step, uint64(i+1)))
				m.target.succeeds()
			}
			m.target.stop() // it learns of the end after a restart
			folder := m.target.node.folderOf(m.row("", 0))
			if before := time.Now().Add(-time.Hour); c.changed {
				must(t, os.Chtimes(filepath.Join(folder, claimFile), before, before))
			}
			if m.target.node = nil; c.rejoined {
				m.target.id = "another"
			}
			m.target.order(c.end(m)...)
			if !m.target.node.release(t.Context(), "") || exists(folder) {
				t.Error("the claim is left")
			}
			got := "absent"
			switch info, err := os.Stat(m.path); {
			case exists(m.path + "/sub/f"):
				got = "filled"
			case err == nil && info.Mode().Perm() == 0o711 && !exists(m.path+"/sub"):
				got = "empty"
			case err == nil:
				got = "changed"
			}
			if got != c.want {
				t.Errorf("the folder is %s, want %s", got, c.want)
			}
			has(t, m.source.path(m.row("", 0), 0), "sub/f", "row")
		})
	}
}

func TestNestedFoldersAreCopiedOnce(t *testing.T) {
	m := newFolderMove(t)
	var inner *api.VolumeWork
	for i, step := range []string{api.VolumeCheck, api.VolumeCopy, api.VolumeLastPass} {
		m.order(moving(api.VolumeFolder, m.path+"/sub", step, uint64(i+1)), m.row(step, uint64(i+1)))
		outer := m.target.succeeds()
		if inner = m.target.succeeds(); outer.Size == 0 || inner.Size > 0 {
			t.Errorf("step %s has the sizes %d and %d", step, outer.Size, inner.Size)
		}
	}
	if mark, _, _ := volume.Mark(m.path + "/sub"); inner.Mark != mark {
		t.Errorf("the inner folder has the mark %q, want %q", inner.Mark, mark)
	}
	has(t, m.path, "sub/f", "row")
}

// Only the link comes along with the outer folder, and on the target it leads to other data or to none.
func TestNestedFolderBehindALink(t *testing.T) {
	for name, leaves := range map[string]bool{"to another disk": true, "within the outer folder": false} {
		t.Run(name, func(t *testing.T) {
			m, to := newFolderMove(t), "sub"
			if leaves {
				to = t.TempDir()
			}
			must(t, os.Symlink(to, filepath.Join(m.source.path(m.row("", 0), 0), "db")))
			m.order(moving(api.VolumeFolder, m.path+"/db", api.VolumeLastPass, 3), m.row(api.VolumeLastPass, 3))
			if m.target.succeeds(); leaves {
				m.target.fails("is a symbolic link")
			} else {
				m.target.succeeds()
			}
		})
	}
}

// Each pass would delete the files of the other one.
func TestTwoFoldersThatAreOneOnTheTarget(t *testing.T) {
	m := newFolderMove(t)
	must(t, os.Mkdir(m.path, 0o755))
	must(t, os.Symlink(m.path, m.path+"2"))
	second := moving(api.VolumeFolder, m.path+"2", api.VolumeCheck, 1)
	write(t, m.source.path(second, 0), "g", "other")
	m.order(m.row(api.VolumeCheck, 1), second)
	m.target.fails("are the same folder on the target")
}
