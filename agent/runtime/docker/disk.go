package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

// disk is a file system that Docker writes to.
type disk struct {
	diskspace.Space
	folder string
}

// disks measures the disks of some of the daemon's folders, each once. It leaves out those that aren't on this host.
func (r *Runtime) disks(daemon traits, folders ...string) (all []disk, failed error) {
	if !r.sharesHost(daemon) {
		return nil, nil
	}
	var devices []uint64
	for _, folder := range folders {
		var stat syscall.Stat_t
		if syscall.Stat(folder, &stat) == nil && slices.Contains(devices, uint64(stat.Dev)) {
			continue
		}
		if space, err := diskspace.Of(folder); err == nil {
			all = append(all, disk{space, folder})
			devices = append(devices, uint64(stat.Dev))
		} else if !errors.Is(err, fs.ErrNotExist) {
			failed = err
		}
	}
	return all, failed
}

// allDisks returns the disks of images, containers and volumes.
func (r *Runtime) allDisks(daemon traits) []disk {
	// The error can be ignored, because the cleaner logs the errors of DiskUse.
	all, _ := r.disks(daemon, daemon.root, daemon.imageFolders[0], daemon.imageFolders[1])
	return all
}

// DiskUse implements clean.Docker.
func (r *Runtime) DiskUse(ctx context.Context) (use float64, err error) {
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return 0, r.plain(err)
	}
	all, err := r.disks(daemon, daemon.imageFolders[:]...)
	for _, d := range all {
		use = max(use, d.Use())
	}
	return use, err
}

// fullFolders returns RuntimeFacts.full_folders. It has no figures, as each change is an entry of the engines' log.
func (r *Runtime) fullFolders(daemon traits) (folders []string) {
	for _, d := range r.allDisks(daemon) {
		if d.IsNearlyFull() {
			folders = append(folders, d.folder)
		}
	}
	return folders
}

// CheckRoom returns an error if the disk of containers or of images is full.
func (r *Runtime) CheckRoom() error {
	daemon, _ := r.cachedTraits(0) // Facts keeps them fresh
	for _, d := range r.allDisks(daemon) {
		if err := d.CheckRoom(d.folder, api.FullDiskBytes); err != nil {
			return err
		}
	}
	return nil
}

// freeForVolumes returns RuntimeFacts.room_for_volumes.
func (r *Runtime) freeForVolumes() *uint64 {
	folder := r.VolumeFolder()
	if folder == "" || r.cfg.IsOnLocalDisk == nil {
		return nil
	}
	if !r.cfg.IsOnLocalDisk(folder) {
		return nil // a file server that is gone would block the facts
	}
	disk, err := diskspace.Of(folder)
	if err != nil {
		return nil // the engine then assumes that there is room
	}
	return new(r.roomForVolumes.Read(disk.Free))
}

// VolumeFolder returns the folder in which the daemon creates volumes, or "" if that is unknown or not on this host.
// It doesn't ask the daemon.
func (r *Runtime) VolumeFolder() string {
	daemon, _ := r.cachedTraits(0) // Facts keeps them fresh
	if daemon.root == "" || !r.sharesHost(daemon) {
		return ""
	}
	return filepath.Join(daemon.root, "volumes")
}

// withRoom runs a pull or a load. If that finds no space, it removes the unused images and tries once more. The caller
// must not hold an image's lock, for which a removal may wait.
func (r *Runtime) withRoom(ctx context.Context, fetch func() error) error {
	began := time.Now()
	err := fetch()
	if !isOutOfSpace(err) || r.cfg.MakeRoom == nil {
		return err
	}
	// This waits until the failed download is gone, because the cleaner needs some room to save logs.
	disks := r.settledDisks(ctx)
	hasRemoved, cleanErr := r.cfg.MakeRoom(ctx, began)
	if hasRemoved {
		err = fetch()
		if !isOutOfSpace(err) {
			return err
		}
		disks = r.settledDisks(ctx)
	}
	return explainFullDisk(err, disks, cleanErr)
}

// explainFullDisk adds to the error of a pull or a load how much space is left, and why orch can't free more.
func explainFullDisk(err error, disks []disk, cleanErr error) error {
	state := "the disk is too full"
	for _, d := range disks {
		state += fmt.Sprintf(", %s free in %s", bytesize.Format(int64(d.Free)), d.folder)
	}
	if cleanErr != nil {
		return fmt.Errorf("%w; %s; cannot remove unused images: %v", err, state, cleanErr)
	}
	return fmt.Errorf("%w; %s; orch has no unused images left there, so delete other data or enlarge the disk",
		err, state)
}

// settleTimeout is how long containerd's garbage collector may take to delete a failed download.
const settleTimeout = 5 * time.Second

// settledDisks returns the disks once a failed download has stopped filling them.
func (r *Runtime) settledDisks(ctx context.Context) []disk {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	daemon, _ := r.recentTraits(ctx) // without them, no disk is known
	for {
		all := r.allDisks(daemon)
		const roomForLogs = 1 << 20
		isFull := slices.ContainsFunc(all, func(d disk) bool { return d.Free < roomForLogs })
		if !daemon.containerd || !isFull || !wake.Sleep(ctx, settleTimeout/100) {
			return all
		}
	}
}

// isOutOfSpace goes by the text, as the daemon's errors have no other type.
func isOutOfSpace(err error) bool {
	text := strings.ToLower(fmt.Sprint(err))
	return strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error())
}
