package language

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
	"orch/playbooks/playtest"
)

// testWatch remembers what the tests depend on, for `orch test --watch`. It is a testReporter.
type testWatch struct {
	reads  map[string][]string // by test file: the absolute paths of the files that it depends on
	failed map[string]bool     // by test file
}

func (*testWatch) start(playtest.Place)       {}
func (w *testWatch) result(t playtest.Result) { w.failed[t.File] = w.failed[t.File] || !t.OK() }
func (*testWatch) end() error                 { return nil }

// fileChange is a change of a file or folder.
type fileChange struct {
	path  string // absolute
	moved bool   // it was created, renamed or removed
}

// affected returns those of the test files that must run again after some changes. A test that failed may have missed a
// file that was created since.
func (w *testWatch) affected(files []string, changes []fileChange) []string {
	var toRun []string
	for _, file := range files {
		reads, known := w.reads[file]
		affectsFile := func(c fileChange) bool { return slices.Contains(reads, c.path) || (c.moved && w.failed[file]) }
		if !known || slices.ContainsFunc(changes, affectsFile) {
			toRun = append(toRun, file)
		}
	}
	return toRun
}

// debounceDelay is how long no file must change before the tests run: editors and git change several at once.
const debounceDelay = 100 * time.Millisecond

// watchTests runs the tests, and those that a change affects, until ctx ends.
func (f *testFlags) watchTests(cmd *cobra.Command, paths []string) error {
	if f.output == "json" {
		return cli.Exit(2, "orch: --watch prints text; leave out -o json")
	}
	files, err := eval.Files(paths, "_test.star")
	if err != nil {
		return playbookError(err)
	}
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("cannot watch files: %w", err)
	}
	defer watcher.Close()
	w := &testWatch{reads: map[string][]string{}, failed: map[string]bool{}}
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	toRun := files
	for ctx.Err() == nil {
		if err := w.follow(watcher, paths); err != nil { // before the run, so that no change is missed
			return err
		}
		if len(toRun) > 0 {
			if err := w.run(f, cmd, toRun); err != nil && ctx.Err() == nil {
				return err
			}
			// The run has shown which files the tests read, and those may be in other folders.
			if err := w.follow(watcher, paths); err != nil {
				return err
			}
		}
		if len(files) == 0 {
			fmt.Fprintf(out, "There are no *_test.star files in %s yet.\n", strings.Join(paths, ", "))
		}
		if ctx.Err() == nil {
			fmt.Fprintln(out, "Waiting for changes; press Ctrl-C to stop.")
		}
		toRun = nil
		for len(toRun) == 0 && ctx.Err() == nil {
			changes, err := f.nextChanges(ctx, watcher)
			if err != nil {
				return err
			}
			if files, err = eval.Files(paths, "_test.star"); err != nil {
				return playbookError(err)
			}
			toRun = w.affected(files, changes)
			if len(toRun) > 0 {
				fmt.Fprintf(out, "\n%s changed: running %d of %d test files\n",
					relative(changes[0].path), len(toRun), len(files))
			}
		}
	}
	return nil
}

// run runs test files and notes what they depend on. Failed tests aren't an error.
func (w *testWatch) run(f *testFlags, cmd *cobra.Command, files []string) error {
	for _, file := range files {
		delete(w.failed, file)
		delete(w.reads, file)
	}
	problem, err := f.run(cmd, files, w)
	if exit, ok := errors.AsType[*cli.ExitError](problem); ok && exit.Text != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), exit.Text)
	}
	return err
}

// follow watches the folders of all files that matter. Watching one again has no effect.
func (w *testWatch) follow(watcher *fsnotify.Watcher, paths []string) error {
	folders := map[string]bool{}
	for _, reads := range w.reads {
		for _, path := range reads {
			folders[filepath.Dir(path)] = true
		}
	}
	for _, path := range paths { // for new tests
		abs, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		for _, folder := range eval.Folders(abs) {
			folders[folder] = true
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		err := watcher.Add(folder)
		if errors.Is(err, fs.ErrNotExist) && isFolderGone(folder) {
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot watch %s: %w", relative(folder), err)
		}
	}
	return nil
}

// isFolderGone reports whether the watcher's ErrNotExist was about the folder itself. On macOS, each file is watched
// separately, so it may also be about a dangling link. That must be reported, as it leaves later files unwatched.
func isFolderGone(folder string) bool {
	_, err := os.Stat(folder)
	return err != nil || runtime.GOOS == "linux"
}

// nextChanges waits for changes, and until no more follow. It returns none if ctx ends.
func (f *testFlags) nextChanges(ctx context.Context, watcher *fsnotify.Watcher) ([]fileChange, error) {
	var all []fileChange
	var settled <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil, nil
		case <-settled:
			return all, nil
		case err := <-watcher.Errors:
			return nil, fmt.Errorf("cannot watch files: %w", err)
		case e := <-watcher.Events:
			if e.Op == fsnotify.Chmod || f.isReport(e.Name) || isEditorFile(e.Name) {
				continue
			}
			all = append(all, fileChange{e.Name, !e.Has(fsnotify.Write)})
			settled = time.After(debounceDelay)
		}
	}
}

// isReport reports whether a file is a report of the tests themselves.
func (f *testFlags) isReport(path string) bool {
	for _, report := range []string{f.junit, f.coverHTML} {
		if abs, err := filepath.Abs(report); report != "" && err == nil && abs == path {
			return true
		}
	}
	return false
}

// isEditorFile reports whether a file is one that editors write beside another while it is edited.
func isEditorFile(path string) bool {
	name := filepath.Base(path)
	return strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") || name == "4913" // Vim's test of a folder
}
