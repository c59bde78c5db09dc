package restic

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// run runs restic, and returns its messages. If restic has failed, the error is a *failure. If it couldn't open the
// repository, the files there decide why, so ErrNoRepository means that one may be created.
func (r Repository) run(ctx context.Context, c call) (*messages, error) {
	msgs, err := r.runOnce(ctx, c)
	isMissing := errors.Is(err, ErrNoRepository)
	if !isMissing && !errors.Is(err, ErrWrongPassword) && !errors.Is(err, errWrongKey) {
		return msgs, err
	}
	found, listErr := r.listContents(ctx)
	if listErr != nil {
		return msgs, fmt.Errorf("cannot open %s, nor list its files: %w", r.URL, listErr)
	}
	if errors.Is(err, errWrongKey) && len(found.keys) > 0 {
		msgs, err = r.runWithEachKey(ctx, c, found.keys)
	}
	hasLostKey := len(found.keys) == 0 || errors.Is(err, errWrongKey)
	switch {
	case found.hasData && isMissing: // the config is gone, and a new one would make the data unreadable
		return msgs, r.keyless()
	case found.hasData && hasLostKey: // restic blames the password, but no other one would help
		return msgs, r.keyless()
	case isMissing && r.HasBackups: // the cluster knows of backups here, so a new repository would hide their loss
		if err := r.checkProbe(ctx); err != nil { // Nothing may be lost, if only the target's disk isn't mounted.
			return msgs, err
		}
		return msgs, r.keyless()
	}
	return msgs, err
}

// runWithEachKey repeats a call until one of the keys fits the repository's config. A repository has several keys if
// it was created twice, as by an older orch or after an interruption. They all have the same password, and restic only
// tries the first that the password opens.
func (r Repository) runWithEachKey(ctx context.Context, c call, keys []string) (msgs *messages, err error) {
	args := c.args
	for _, key := range keys {
		c.args = append([]string{"--key-hint=" + key}, args...)
		msgs, err = r.runOnce(ctx, c)
		if !errors.Is(err, errWrongKey) {
			break
		}
	}
	return msgs, err
}

// keyless returns ErrKeyless with the ways out.
func (r Repository) keyless() error {
	advice := "put back what is missing in " + r.URL + " (in a bucket with versioning, remove the delete markers); " +
		"or to start afresh, move what is left of that folder away"
	if _, below, ok := splitURL(r.URL); ok && r.HasBackups {
		advice += " and run `orch backup rm " + strings.TrimPrefix(below, "volumes/") + " --all`"
	}
	text := ErrKeyless.Error()
	if l, err := ParseURL(r.URL); err == nil && l.Kind == S3 {
		text += ", probably to a lifecycle rule that expires objects"
	}
	return &failure{ErrKeyless, text, advice}
}
