// Package datadir reads and writes the data directory of a host: the lock against a second orch, the node's
// id, its keys, which may be locked, and its membership of a cluster. A Folder's methods may be called
// concurrently.
//
//	lock             the id of the process that uses the directory
//	node-id          80 random bits, permanent
//	keys.json        see Keys
//	membership.json  api.Membership: certificate, roots, engines
//	host.json        Settings
//	raft.db, snapshots/   an engine's log
//	clock.json       see Clock
//	layers/          an engine's layers of images
//	restored.json    see Restored
//	cluster-backup/  restic's cache for the backups of the cluster's state
//	log-archive/     an agent's logs of ended tasks
//	format           the version of the log's entries
package datadir

import (
	"cmp"
	"crypto/rand"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"orch/engine/api"
	"orch/internal/atomicfile"
)

// Layers is the folder in which an engine keeps the layers of images.
const Layers = "layers"

// LayersBackup is the folder within Layers in which a backup of the cluster's state is put together.
const LayersBackup = "backup"

// BackupCache is the folder in which restic caches the repositories of the cluster's state.
const BackupCache = "cluster-backup"

// LogArchive is the folder in which an agent keeps the logs of ended tasks.
const LogArchive = "log-archive"

// UsageHistory is the folder in which an agent keeps what its host and its tasks have used.
const UsageHistory = "usage-history"

// Folder is an open data directory.
type Folder struct {
	Dir         string
	ID          string // of the node
	releaseLock func()
	writable    bool // this process has locked it

	updating sync.Mutex // held during UpdateSettings

	mu           sync.Mutex
	keysOnDisk   keyFile
	unlockedKeys *Keys // nil while they are locked
	unlockKey    UnlockKey
	membership   *api.Membership
}

// Open locks dir for this process and creates the node's id and keys if they are missing. The keys may be
// locked, see Keys. It refuses a folder that orch has never used if one of orch's names is taken there.
func Open(dir string) (f *Folder, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the data folder: %w", err)
	}
	if err := checkNamesAreFree(dir); err != nil {
		return nil, err
	}
	f = &Folder{Dir: dir}
	if f.releaseLock, err = Lock(dir); err != nil {
		return nil, err
	}
	f.writable = true
	if err := f.read(); err != nil {
		f.releaseLock()
		return nil, err
	}
	return f, nil
}

// Read opens a directory read-only, even while another process uses it. It creates nothing.
func Read(dir string) (*Folder, error) {
	f := &Folder{Dir: dir, releaseLock: func() {}}
	for _, name := range []string{"node-id", "keys.json"} {
		if _, err := os.Stat(f.path(name)); err != nil {
			return nil, fmt.Errorf("%s is not a data folder of orch: %w", dir, err)
		}
	}
	return f, f.read()
}

// Close unlocks the directory.
func (f *Folder) Close() { f.releaseLock() }

func (f *Folder) path(name string) string { return filepath.Join(f.Dir, name) }

func (f *Folder) read() (err error) {
	if _, err := os.Stat(f.path("ca.key")); err == nil {
		return fmt.Errorf("%s is from an orch that only supported clusters of one engine: "+
			"move it away and deploy its stacks again", f.Dir)
	}
	if err := f.checkFormat(); err != nil {
		return err
	}
	if f.ID, err = readOrCreateID(f.path("node-id")); err != nil {
		return err
	}
	if err := f.readKeys(); err != nil {
		return err
	}
	return f.readMembership()
}

// format is incremented when the meaning of the log's entries changes. It must match exactly, unlike Keys.Format, which
// rises when a cluster is upgraded.
const format = "2"

// checkFormat refuses a log with another format, and records the format in a directory without a
// log.
func (f *Folder) checkFormat() error {
	b, err := os.ReadFile(f.path("format"))
	switch {
	case err == nil && strings.TrimSpace(string(b)) == format:
		return nil
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("cannot read the data folder's format: %w", err)
	}
	// The file is missing, which stands for format 1, or names another format. That only matters if there is a log.
	if _, err := os.Stat(f.path("raft.db")); err == nil {
		return fmt.Errorf("the log in %s has format %q, this orch reads %q: "+
			"move the folder away, create the cluster again and deploy its stacks",
			f.Dir, cmp.Or(strings.TrimSpace(string(b)), "1"), format)
	}
	if !f.writable {
		return nil
	}
	if err := atomicfile.WriteFile(f.path("format"), []byte(format+"\n"), 0o600); err != nil {
		return fmt.Errorf("cannot write the data folder's format: %w", err)
	}
	return nil
}

// writeJSON replaces a file of the folder. action is what an error says could not be done.
func (f *Folder) writeJSON(name string, value any, action string) error {
	b, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	if err := atomicfile.WriteFile(f.path(name), b, 0o600); err != nil {
		return fmt.Errorf("cannot %s: %w", action, err)
	}
	return nil
}

// Leave deletes all that belongs to the cluster: the log, the keys, the id. Then it creates a new id and new
// keys. The directory stays locked, and files of others in it are not touched.
func (f *Folder) Leave() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	failed := f.removeLayers()
	names := []string{
		"membership.json", "keys.json", "node-id", "host.json", "raft.db",
		BackupCache, restoredFile, Clock, LogArchive, UsageHistory,
	}
	for _, name := range names {
		failed = errors.Join(failed, os.RemoveAll(f.path(name)))
	}
	failed = errors.Join(failed, f.removeSnapshots())
	if failed != nil {
		return fmt.Errorf("cannot delete the cluster's files: %w", failed)
	}
	f.membership = nil
	return f.recreateIdentity()
}

// Clock is the file in which an engine records when it last ran: a fitness.Timeline.
const Clock = "clock.json"

// RemoveLog deletes an engine's log, and all keys except the two that belong to the host itself. A restore calls it to
// start over after an interruption.
func (f *Folder) RemoveLog() error {
	for _, name := range []string{"raft.db", Clock} {
		if err := os.RemoveAll(f.path(name)); err != nil {
			return fmt.Errorf("cannot remove the engine's log: %w", err)
		}
	}
	if err := f.removeSnapshots(); err != nil {
		return fmt.Errorf("cannot remove the engine's log: %w", err)
	}
	return f.UpdateKeys(func(k *Keys) { *k = Keys{Node: k.Node, Disk: k.Disk} })
}

// RemoveLogAndLayers deletes an engine's log and layers, because the node is no longer an engine.
func (f *Folder) RemoveLogAndLayers() error {
	if err := f.RemoveLog(); err != nil {
		return err
	}
	if err := f.removeLayers(); err != nil {
		return fmt.Errorf("cannot remove the engine's layers: %w", err)
	}
	return nil
}

// HasLog reports whether there is an engine's log.
func (f *Folder) HasLog() bool {
	_, err := os.Stat(f.path("raft.db"))
	return err == nil
}

// recreateIdentity creates an id and keys in place of the deleted ones.
func (f *Folder) recreateIdentity() (err error) {
	if f.ID, err = readOrCreateID(f.path("node-id")); err != nil {
		return err
	}
	f.unlockedKeys = nil
	return f.readKeys()
}

// readOrCreateID returns the node's id and creates it if it is missing.
func readOrCreateID(path string) (string, error) {
	b, err := os.ReadFile(path)
	switch {
	case err == nil && len(strings.TrimSpace(string(b))) > 0:
		return strings.TrimSpace(string(b)), nil
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return "", fmt.Errorf("cannot read the node's id: %w", err)
	}
	id := NewID()
	if err := atomicfile.WriteFile(path, []byte(id+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("cannot write the node's id: %w", err)
	}
	return id, nil
}

// NewID returns 80 random bits as 16 lower-case letters and digits.
func NewID() string {
	b := make([]byte, 10)
	if _, err := rand.Read(b); err != nil {
		panic(err)
	}
	return strings.ToLower(base32.StdEncoding.EncodeToString(b))
}
