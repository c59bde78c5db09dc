package transfer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/volume"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// claim records that a folder was empty when an operation began to fill it. The copier deletes whatever the source
// lacks, so it only gets folders with a claim. The modification time of the claim's file is a lease: changes to the
// folder up to that time count as the operation's, and may be undone.
type claim struct {
	// The row.
	ID, Kind, Runtime, Operation string
	Number                       uint64

	Node    string // id that this host had
	Mark    string
	Created bool  // the operation has created it
	Owner   owner // that it had
}

func (c claim) row() *api.Volume {
	return &api.Volume{
		Id: c.ID, Number: c.Number, Kind: c.Kind, Runtime: c.Runtime, Operation: &api.VolumeOperation{Id: c.Operation},
	}
}

// readClaim returns the claim in a folder of Config.Dir, and the time of its file.
func readClaim(folder string) (c claim, until time.Time, err error) {
	file := filepath.Join(folder, claimFile)
	info, err := os.Stat(file)
	if err != nil {
		return c, until, err
	}
	b, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(b, &c)
	}
	return c, info.ModTime(), err
}

func writeClaim(folder string, c claim) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	b, _ := json.Marshal(c) // It has only plain values.
	return atomicfile.WriteFile(filepath.Join(folder, claimFile), b, 0o600)
}

// claim returns the folder that a row's operation fills, and its mark. It creates and claims it the first time.
func (n *Node) claim(ctx context.Context, v *api.Volume) (dir, mark string, err error) {
	c, _, err := readClaim(n.folderOf(v))
	claimed := err == nil
	if !claimed && v.Kind != api.VolumeManaged {
		n.release(ctx, v.Id) // an earlier move may have left files there
	}
	unlock, err := n.claiming.Lock(ctx, n.folderOf(v))
	if err != nil {
		return "", "", err
	}
	defer unlock()
	dir, created, err := n.create(ctx, v)
	if err != nil {
		if claimed { // it has worked before, so Docker may be restarting
			err = transient{err}
		}
		return "", "", err
	}
	if mark, _, err = volume.Mark(dir); err != nil {
		return "", "", err
	}
	if claimed {
		if mark != c.Mark {
			return "", "", fmt.Errorf("%s was replaced or unmounted on the target during the operation", dir)
		}
		return dir, mark, nil
	}
	if err := n.checkUnused(v, dir, mark); err != nil {
		return "", "", err
	}
	c = claim{
		ID: v.Id, Number: v.Number, Kind: v.Kind, Runtime: v.Runtime, Operation: v.Operation.Id,
		Node: n.cfg.NodeID, Mark: mark, Created: created,
	}
	if c.Owner, err = ownerOf(dir); err != nil {
		return "", "", err
	}
	return dir, mark, writeClaim(n.folderOf(v), c)
}

// createGrace is how long the creation of a volume may continue after its step was cancelled.
const createGrace = 10 * time.Second

// create creates the volume that a row's operation fills. Docker would create it even if the request was cancelled,
// and nothing removes an external volume without a claim. So a cancelled step still waits for the response.
func (n *Node) create(ctx context.Context, v *api.Volume) (dir string, created bool, err error) {
	creating, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() {
		wake.Sleep(creating, createGrace)
		cancel()
	})
	defer stop()
	return n.cfg.Keeper.Create(creating, v)
}

// checkUnused returns why a row's operation must not fill a folder, or nil.
func (n *Node) checkUnused(v *api.Volume, dir, mark string) error {
	if v.Kind != api.VolumeManaged {
		orders, _ := n.cfg.Keeper.Orders()
		if other := occupant(orders, n.cfg.NodeID, v); other != nil {
			return fmt.Errorf("%s on the target belongs to volume %s: choose another node", v.Name(), other.Id)
		}
		if id := writer(n.cfg.Running(), v); id != "" {
			return fmt.Errorf("task %s uses %s on the target: choose another node", id, v.Name())
		}
		if other := alias(stepOf(v).rows(orders), v, dir); other != nil {
			return fmt.Errorf("%s and %s are the same folder on the target: give each its own", dir, other.Name())
		}
		if mark == v.Mark { // Both nodes mount the same network file system, for example.
			return fmt.Errorf("%s is the same folder on both nodes: declare it with pin = False instead "+
				"(Compose: x-orch-pin: false)", v.Name())
		}
	}
	if err := unix.Access(dir, unix.R_OK|unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("orch may not write to %s on the target: %w", dir, err)
	}
	empty, err := isEmpty(dir)
	if err == nil && !empty {
		err = fmt.Errorf("%s on the target is not empty, and orch overwrites nothing: move its content away first", dir)
	}
	return err
}

// alias returns another row whose folder is the same as dir, the folder of v, through a link or a mount; or nil.
func alias(rows []*api.Volume, v *api.Volume, dir string) *api.Volume {
	own, _ := os.Stat(dir) // nil is the same as no other
	for _, o := range rows {
		if o.Kind == api.VolumeFolder && o.Id != v.Id {
			if other, err := os.Stat(o.Name()); err == nil && os.SameFile(own, other) {
				return o
			}
		}
	}
	return nil
}

// isEmpty reports whether a folder has no entry, or only the empty lost+found of a new ext4 file system.
func isEmpty(dir string) (bool, error) {
	f, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer f.Close()
	entries, err := f.ReadDir(2)
	switch {
	case err == io.EOF:
		return true, nil
	case len(entries) == 1 && entries[0].Name() == "lost+found" && entries[0].IsDir():
		return isEmpty(filepath.Join(dir, "lost+found"))
	}
	return false, err
}

// leaseInterval is how often the time of a claim is renewed while its folder is written to.
const leaseInterval = 5 * time.Second

// holdLease counts the changes to a row's claimed folder as its operation's until stop is called. It keeps the claim's
// time slightly in the future, so that it covers the last writes even if the agent is killed. If the time can't be set,
// the only harm is that the folder isn't emptied after a failure.
func (n *Node) holdLease(v *api.Volume) (stop func()) {
	set := func(t time.Time) { _ = os.Chtimes(filepath.Join(n.folderOf(v), claimFile), t, t) }
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	set(time.Now().Add(2 * leaseInterval))
	go func() {
		defer close(done)
		for wake.Sleep(ctx, leaseInterval) {
			set(time.Now().Add(2 * leaseInterval))
		}
		set(time.Now())
	}()
	return func() {
		cancel()
		<-done
	}
}

// owner is who owns a folder, and its mode.
type owner struct {
	UID, GID int
	Mode     fs.FileMode
}

func ownerOf(dir string) (owner, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return owner{}, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return owner{int(st.Uid), int(st.Gid), info.Mode()}, nil
}

func (o owner) apply(dir string) error {
	if now, err := ownerOf(dir); err != nil || now == o {
		return err
	}
	return errors.Join(os.Chown(dir, o.UID, o.GID), os.Chmod(dir, o.Mode))
}
