package restic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/internal/shellwords"
)

// create creates a repository after a call has failed with ErrNoRepository.
func (r Repository) create(ctx context.Context) error {
	if err := r.checkProbe(ctx); err != nil {
		return err
	}
	if strings.HasPrefix(r.URL, "/") {
		// A creation that was interrupted may have left a key, which restic would try instead of the new one.
		if _, err := os.Lstat(filepath.Join(r.URL, "config")); errors.Is(err, os.ErrNotExist) {
			os.RemoveAll(filepath.Join(r.URL, "keys"))
		}
	}
	_, err := r.run(ctx, call{args: []string{"init"}})
	if errors.Is(err, errLeftoverKey) {
		// The key stays, because a node that is cut off from the cluster may be about to write its config.
		return fmt.Errorf("cannot create the repository: %w; an earlier creation was probably interrupted, and no "+
			"backups were found there: move the folder %s away, and try again", err, r.URL)
	}
	if err != nil {
		return fmt.Errorf("cannot create the repository: %w", err)
	}
	return nil
}

// checkProbe refuses a folder, here or on an SFTP server, that lacks the repository of its target's test. It may be the
// mount point of a disk that is away.
func (r Repository) checkProbe(ctx context.Context) error {
	target, below, ok := splitURL(r.URL)
	if !ok || below == ProbePath || strings.HasPrefix(r.URL, "s3:") {
		return nil
	}
	probe := r
	probe.URL = target + "/" + ProbePath
	probe.HasBackups = false
	isThere, err := probe.exists(ctx)
	if err != nil {
		return err
	}
	if !isThere {
		return fmt.Errorf("%s is not the folder that was added as a target: mount its disk; or if the backups are "+
			"lost, start over with `orch backup target add NAME %s --replace`", target, shellwords.Quote(target))
	}
	return nil
}

// exists reports whether there is a repository, even one that r's password doesn't open.
func (r Repository) exists(ctx context.Context) (bool, error) {
	if strings.HasPrefix(r.URL, "/") {
		_, err := os.Stat(r.URL)
		return err == nil, nil
	}
	_, err := r.Snapshots(ctx)
	switch {
	case err == nil, errors.Is(err, ErrWrongPassword), errors.Is(err, ErrKeyless):
		return true, nil
	case errors.Is(err, ErrNoRepository):
		return false, nil
	}
	return false, err
}
