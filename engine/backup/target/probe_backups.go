package target

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/internal/restic"
)

// checkBackups compares what is on the target with the rows. Every target in use has the cluster's repository, so that
// one shows whether another key is in use there.
func (p *probe) checkBackups(ctx context.Context) error {
	states, err := p.list(ctx, api.ClusterSubject)
	if err != nil {
		return err
	}
	known := backupsOn(p.view, p.Target.Name)
	expectsStates := slices.ContainsFunc(known, func(b *api.Backup) bool { return b.Subject == api.ClusterSubject })
	switch {
	case p.changesURLOrKey():
		return p.checkAllCopied(ctx, known)
	case expectsStates && len(states) == 0: // the place is the same, but its backups are gone
		return p.giveUpLost(ctx, known)
	case p.Old == nil && len(states) > 0: // the target is new, but its place has been used
		return p.checkTakeover(states)
	}
	return nil
}

// list returns the snapshots in the repository of a subject, oldest first. It only asks once for each subject.
func (p *probe) list(ctx context.Context, subject string) ([]restic.Snapshot, error) {
	if snapshots, ok := p.listed[subject]; ok {
		return snapshots, nil
	}
	url := p.Target.Url
	repo := repositoryAt(url, p.secrets, api.RepositoryPath(subject))
	snapshots, err := p.ask(ctx, p.writer, repo, api.TargetRead, "") // a read without an id lists the repository
	if errorCode(err) == api.BackupErrorWrongPassword {
		return nil, fmt.Errorf("%s has backups under another recovery key: pass that one with --key FILE if they "+
			"are this cluster's, or choose another path", url)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w", url, err)
	}
	p.listed[subject] = snapshots
	return snapshots, nil
}

// checkAllCopied returns an error unless the new place of a target has all of its backups.
func (p *probe) checkAllCopied(ctx context.Context, known []*api.Backup) error {
	for _, b := range known {
		snapshots, err := p.list(ctx, b.Subject)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(snapshots, func(s restic.Snapshot) bool { return s.ID == b.Id }) {
			return fmt.Errorf("%s lacks backup %s of %q: copy all of %s there, or add it under another name",
				p.Target.Url, b.ShortID(), b.Subject, p.Old.Url)
		}
	}
	return nil
}

// giveUpLost handles a target that has lost the cluster's repository. Its disk may only be away, so it takes --replace
// to give up the backups of the repositories that are empty.
func (p *probe) giveUpLost(ctx context.Context, known []*api.Backup) error {
	if !p.replace {
		return fmt.Errorf("the backups are gone from %s: mount its disk; "+
			"or if they are lost, start over with --replace", p.Target.Url)
	}
	for _, b := range known {
		snapshots, err := p.list(ctx, b.Subject)
		if err != nil {
			return err
		}
		if len(snapshots) == 0 {
			p.Lost = append(p.Lost, b) // the caller of Test deletes their rows
		}
	}
	p.warn("the earlier backups are gone from %s; `orch backup run` takes new ones", p.Target.Url)
	return nil
}

// checkTakeover handles a new target on which a cluster has already stored states.
func (p *probe) checkTakeover(states []restic.Snapshot) error {
	url := p.Target.Url
	if !p.replace && p.isForeign(states[len(states)-1]) {
		return fmt.Errorf("%s has the backups of another cluster, and each cluster needs its own path: choose another "+
			"one; or if that cluster is gone for good, take its path over with --replace", url)
	}
	p.warn("%s has backups that this cluster doesn't list. They stay, and restic alone can restore them. "+
		"No other cluster may use this path any more", url)
	return nil
}

// isForeign reports whether another cluster is known to have written a stored state.
func (p *probe) isForeign(stored restic.Snapshot) bool {
	writer := stored.Tag(ClusterTag)
	if writer == "" { // older releases write no tag, but the key's file may tell whose it is
		writer = p.keyCluster
	}
	return writer != "" && writer != p.view.Cluster().GetId()
}
