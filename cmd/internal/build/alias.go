package build

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"orch/internal/sizelimit"
)

// An alias is a link through which BuildKit gets a context. BuildKit keeps one copy of a build's contexts for each base
// name, and takes a file with the same size and time as unchanged (loadInputs in build/opt.go of docker/buildx, and
// source/local/source.go of moby/buildkit). So a name is only used again for as long as that is true.
type alias struct {
	Name string
	Seen map[string]string // contents that BuildKit may have under the name, by path, size and time

	work   string // the folder with the link
	record string // the file that keeps it between builds; empty: none
}

// maxAliasSize is the size of a record for about a million files. A larger context is sent whole for each build.
const maxAliasSize = 64 << 20

// newAlias returns an alias for a context with those entries. It takes the record away, so that neither a concurrent
// build nor one after a crash uses the same name. With isFresh, as for --rebuild, the name is always new.
func newAlias(in *inputs, entries []entry, isFresh bool) (*alias, error) {
	dir, err := spoolDir()
	if err != nil {
		return nil, err
	}
	a := &alias{record: filepath.Join(dir, "context-"+digest(fmt.Sprint(in.folders), in.dockerfile))}
	if _, isHashed := in.find(dir); isHashed { // the record would change the source
		dir, a.record = "", ""
	}
	if a.work, err = os.MkdirTemp(dir, "context-"); err != nil {
		return nil, err
	}
	taken := filepath.Join(a.work, "record")
	_ = os.Rename(a.record, taken) // without a record, the name is new
	text, err := sizelimit.Limit{Max: maxAliasSize}.ReadFile(taken)
	hasRecord := !isFresh && err == nil && json.Unmarshal(text, a) == nil
	canReuseName := hasRecord && a.Seen != nil && a.admit(entries)
	if !canReuseName {
		a.Name, a.Seen = "orch-"+rand.Text(), map[string]string{}
		a.admit(entries)
	}
	if err := os.Symlink(in.context, a.path()); err != nil {
		a.close(false)
		return nil, fmt.Errorf("%w; %s", err, spoolHint)
	}
	return a, nil
}

func (a *alias) path() string { return filepath.Join(a.work, a.Name) }

// admit records entries, and reports whether the name can be used again. It can't if a file has new contents with a
// size and time that BuildKit has seen, because that would build the old contents. Earlier versions of a file stay in
// the record, because a build only updates the files that it needs, on one builder.
func (a *alias) admit(entries []entry) bool {
	for _, e := range entries {
		// The mode counts as content, because BuildKit also misses a change to a folder's mode.
		content := digest(e.content, e.mode.String())
		key := digest(e.file, fmt.Sprint(e.size, e.modified))
		if seen, ok := a.Seen[key]; ok && seen != content {
			return false
		}
		a.Seen[key] = content
	}
	// The record grows with each edit. Once it consists mostly of earlier versions, a new name starts it over.
	return len(a.Seen) <= 4*len(entries)+1000
}

// close removes the link, and the records that have expired. isAccurate says that no file changed during the build. If
// anything fails here, the next build only has to send more.
func (a *alias) close(isAccurate bool) {
	defer os.RemoveAll(a.work)
	if !isAccurate || a.record == "" {
		return
	}
	file := filepath.Join(a.work, "record")
	if text, err := json.Marshal(a); err == nil && os.WriteFile(file, text, 0o600) == nil {
		_ = os.Rename(file, a.record)
	}
	others, _ := filepath.Glob(filepath.Join(filepath.Dir(a.record), "context-*"))
	for _, other := range others {
		if info, err := os.Lstat(other); err == nil && time.Since(info.ModTime()) > cacheLifetime {
			_ = os.RemoveAll(other)
		}
	}
}
