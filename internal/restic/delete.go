package restic

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"time"
)

// deleteTimeout is how long the deletion of an empty repository's files may take.
const deleteTimeout = 5 * time.Minute

// Delete is like Forget. If all other snapshots are disposable, it also deletes them and the repository; otherwise it
// returns their ids. A repository that is gone already is no error. No backup may start meanwhile.
func (r Repository) Delete(ctx context.Context, ids []string, isDisposable func(Snapshot) bool) ([]string, error) {
	if _, below, ok := splitURL(r.URL); !ok || !strings.HasPrefix(below, "volumes/") {
		return nil, errors.New("only a volume's repository can be deleted")
	}
	all, err := r.Snapshots(ctx)
	if errors.Is(err, ErrNoRepository) {
		return nil, r.checkProbe(ctx) // It may only seem to be gone because its disk isn't mounted.
	}
	if errors.Is(err, ErrWrongPassword) && !r.ReadOnly { // restic also blames the password if there is no key.
		return nil, r.resumeDeletion(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	var others []string
	mustStay := false // Another snapshot isn't disposable.
	for _, s := range all {
		if !slices.Contains(ids, s.ID) {
			others = append(others, s.ID)
			mustStay = mustStay || !isDisposable(s)
		}
	}
	switch {
	case mustStay:
		return others, r.Forget(ctx, ids)
	case len(all) == 0: // an unfinished backup may have left data, or may still hold its lock
		_, err = r.write(ctx, call{args: []string{"prune"}})
	default:
		err = r.Forget(ctx, slices.Concat(ids, others))
	}
	if err == nil {
		err = r.deleteEmpty(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot delete the repository: %w", err)
	}
	return nil, nil
}

// resumeDeletion deletes a repository of which an interrupted deletion has left only the config, which would block
// later backups. For a repository that has a key or data, it returns openErr.
//
// On S3 and SFTP, the keys are deleted before the config. The other order would be no safer, because `restic init`
// refuses a place that has keys (Init in its internal/repository/repository.go).
func (r Repository) resumeDeletion(ctx context.Context, openErr error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, deleteTimeout, ErrStalled)
	defer cancel()
	found, err := r.listContents(ctx)
	if err != nil {
		return err
	}
	if found.hasData || len(found.keys) > 0 {
		return openErr
	}
	l, err := ParseURL(r.URL)
	if err != nil {
		return err
	}
	switch l.Kind {
	case S3:
		s := newS3Client(ctx, l, r.Access)
		_, err := s.send(ctx, http.MethodDelete, s.prefix+"config", nil)
		return err
	case SFTP:
		return r.deleteOverSFTP(ctx, l, "config")
	}
	return onDisk(ctx, func() error { return deleteFolder(l.URL) })
}

// deleteEmpty deletes the files of a repository without snapshots, for which restic has no command.
func (r Repository) deleteEmpty(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, deleteTimeout, ErrStalled)
	defer cancel()
	if left, err := r.IDs(ctx); err != nil {
		return err
	} else if len(left) > 0 {
		return fmt.Errorf("it still has the snapshots %.8s", left)
	}
	l, err := ParseURL(r.URL)
	switch {
	case err != nil:
		return err
	case l.Kind == S3:
		return r.deleteOnS3(ctx, l)
	case l.Kind == SFTP:
		return r.deleteOverSFTP(ctx, l, "keys/*", "config")
	}
	return onDisk(ctx, func() error { return deleteFolder(l.URL) })
}

func deleteFolder(dir string) error {
	// The order matters if this is interrupted. An index without a config would look like a repository that has lost
	// its config, and a config without keys can't be opened. Either would block later backups.
	for _, name := range []string{"index", "config", "."} {
		if err := os.RemoveAll(path.Join(dir, name)); err != nil {
			return err
		}
	}
	os.Remove(path.Dir(dir)) // fails if the stack has other repositories
	return nil
}

// deleteOnS3 deletes the objects that pruning leaves in a repository without snapshots.
func (r Repository) deleteOnS3(ctx context.Context, l Location) error {
	var names []string
	for _, dir := range []string{"index", "keys"} {
		out, _, err := r.output(ctx, "list", dir)
		if err != nil {
			return err
		}
		for id := range strings.FieldsSeq(string(out)) {
			if isID(id) {
				names = append(names, dir+"/"+id)
			}
		}
	}
	s := newS3Client(ctx, l, r.Access)
	for _, name := range append(names, "config") {
		if _, err := s.send(ctx, http.MethodDelete, s.prefix+name, nil); err != nil {
			return err
		}
	}
	return nil
}

// deleteOverSFTP names every folder, because sftp(1) can't delete recursively. required has the patterns of the files
// whose deletion must succeed, in order.
func (r Repository) deleteOverSFTP(ctx context.Context, l Location, required ...string) error {
	var script strings.Builder
	fmt.Fprintf(&script, "cd %s\n-rm index/*\n", sftpQuote(l.path))
	for _, pattern := range required {
		fmt.Fprintf(&script, "rm %s\n", pattern)
	}
	script.WriteString("-rm data/*/*\n")
	for i := range 256 {
		fmt.Fprintf(&script, "-rmdir data/%02x\n", i)
	}
	script.WriteString("-rmdir data\n-rmdir index\n-rmdir keys\n-rmdir locks\n-rmdir snapshots\n")
	for _, dir := range []string{l.path, path.Dir(l.path)} {
		fmt.Fprintf(&script, "cd ..\n-rmdir %s\n", sftpQuote("./"+path.Base(dir)))
	}
	_, err := r.sftp(ctx, l, script.String())
	return err
}

func sftpQuote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `\"`) + `"` }

// sftp runs sftp(1), which comes with ssh, and returns its output. It stops at the first failure of a command that
// doesn't start with "-".
func (r Repository) sftp(ctx context.Context, l Location, script string) (string, error) {
	var files secretFiles
	defer files.remove()
	options, err := sshOptions(l, r.Access, &files)
	if err != nil {
		return "", err
	}
	var out, stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sftp", append(options, "-b", "-", "--", "["+l.Host+"]")...)
	cmd.Env = hostEnv()
	cmd.SysProcAttr = processAttributes()
	cmd.WaitDelay = time.Second
	cmd.Stdin = strings.NewReader(script)
	cmd.Stdout = &out
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("sftp: %w: %s", err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return out.String(), nil
}
