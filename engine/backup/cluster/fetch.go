package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"orch/internal/restic"
)

// Fetch restores the wanted backup of a repository into a folder.
func Fetch(ctx context.Context, repo restic.Repository, w Wanted, dir string) (Folder, error) {
	folder := Folder{Dir: dir, Password: repo.Password}
	all, err := repo.Snapshots(ctx)
	isPartial := isPartialList(all, err)
	switch {
	case errors.Is(err, restic.ErrWrongPassword):
		return folder, fmt.Errorf("the key doesn't open %s: it belongs to another target or cluster", repo.URL)
	case errors.Is(err, restic.ErrNoRepository), err == nil && len(all) == 0:
		return folder, fmt.Errorf("there is no backup of a cluster at %s: check the URL", repo.URL)
	case err != nil && !isPartial:
		return folder, restic.WithoutCluster(err) // with advice for someone who has no cluster yet
	}
	states := statesOf(all)
	chosen, err := w.choose(states)
	if err != nil {
		return folder, err
	}
	if isPartial && w.Backup == "" {
		return folder, choiceError("The target has a damaged backup of the cluster, which may be the newest. "+
			"The best one that can be read is:", []*savedState{chosen})
	}
	if err := folder.createEmpty(); err != nil {
		return folder, err
	}
	repo.RepairsIndex = true // Restore may rebuild a damaged index
	err = repo.Restore(ctx, chosen.ID, dir, nil)
	// All backups share the index, so an older one only helps if the damage is elsewhere.
	if errors.Is(err, restic.ErrDamaged) && !errors.Is(err, restic.ErrIndex) {
		return folder, fmt.Errorf("%w; --at %s chooses an older backup",
			err, chosen.Time.Add(-time.Second).UTC().Format(time.RFC3339))
	}
	if err != nil {
		return folder, restic.WithoutCluster(err)
	}
	return folder, w.checkCluster(folder, chosen, states)
}

// isPartialList reports whether a listing has failed for some damaged snapshots, but has returned others.
func isPartialList(listed []restic.Snapshot, err error) bool {
	return errors.Is(err, restic.ErrDamaged) && len(listed) > 0
}

// checkCluster returns an error unless a state that was fetched is the wanted cluster's. Without a tag, only its
// content shows that.
func (w Wanted) checkCluster(folder Folder, chosen *savedState, all []*savedState) error {
	if w.ClusterID == "" || chosen.cluster != "" {
		return nil
	}
	header, _, err := folder.ReadState()
	if err != nil || header.ClusterID == w.ClusterID {
		return err
	}
	others := slices.DeleteFunc(w.statesOfCluster(all), func(s *savedState) bool { return s == chosen })
	if len(others) == 0 {
		return w.otherClusterError(chosen)
	}
	return choiceError(fmt.Sprintf("Not restored: %v.\nThe other backups are:", w.otherClusterError(chosen)), others)
}
