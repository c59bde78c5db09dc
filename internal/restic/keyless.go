package restic

import (
	"cmp"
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
	// All keys have the same password, and restic only tries the first. It may be from an older orch that has created
	// the repository again.
	args := c.args
	for _, key := range found.keys {
		if !errors.Is(err, errWrongKey) {
			break
		}
		c.args = append([]string{"--key-hint=" + key}, args...)
		msgs, err = r.runOnce(ctx, c)
	}
	hasLostKey := len(found.keys) == 0 || errors.Is(err, errWrongKey)
	switch {
	case found.hasData && isMissing: // the config is gone, and a new one would make the data unreadable
		return msgs, r.keyless()
	case found.hasData && hasLostKey: // restic blames the password, but no other one would help
		return msgs, r.keyless()
	case isMissing && r.HasBackups: // the cluster knows of backups here, so a new repository would hide their loss
		return msgs, cmp.Or(r.checkProbe(ctx), r.keyless())
	}
	return msgs, err
}

// keyless returns ErrKeyless with the ways out.
func (r Repository) keyless() error {
	advice := "put back what is missing in " + r.URL + " (in a bucket with versioning, remove the delete markers); " +
		"or to start afresh, move what is left of that folder away"
	if m := layout.FindStringSubmatch(r.URL); m != nil && r.HasBackups {
		advice += " and run `orch backup rm " + strings.TrimPrefix(m[2], "volumes/") + " --all`"
	}
	text := ErrKeyless.Error()
	if l, err := ParseURL(r.URL); err == nil && l.Kind == S3 {
		text += ", probably to a lifecycle rule that expires objects"
	}
	return &failure{ErrKeyless, text, advice}
}
