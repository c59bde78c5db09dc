package volume

import (
	"context"
	"os"
	"slices"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// filled returns the candidates that have data on this node. They are folders and external volumes without a row yet,
// so no scan reports them. What can't be read is left out.
func (k *Keeper) filled(ctx context.Context, s *store, candidates []*api.Volume) (all []holding) {
	ctx, cancel := context.WithTimeout(ctx, folderTimeout)
	defer cancel()
	for _, row := range candidates {
		if row.Runtime != s.Name() {
			continue
		}
		var v *task.Volume
		if row.Kind == api.VolumeFolder {
			v, _ = folderOf(ctx, s, row)
		} else if found, err := list(ctx, s); err == nil {
			v = volumeorders.At(found, row.Name())
		}
		if v == nil {
			continue
		}
		if has, _ := read(ctx, k, "folder "+v.Folder, func() bool { return hasData(v.Folder) }); has {
			all = append(all, holding{HostVolume: &api.HostVolume{Id: row.Id, Kind: row.Kind, Runtime: s.Name()}})
		}
	}
	return all
}

// hasData reports whether a path is a file that isn't empty, or a folder that has more than a new file system does.
func hasData(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return err == nil && info.Size() > 0
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	names, _ := f.Readdirnames(2) // At most one of them is lost+found.
	return slices.ContainsFunc(names, func(name string) bool { return name != "lost+found" })
}
