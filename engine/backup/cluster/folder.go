package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"orch/engine/image/layerfile"
	"orch/engine/membership/datadir"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store/backup"
)

const (
	stateFile   = "state.age"
	layerFolder = "layers"
	lostFile    = "lost.txt"
	// workFactor is scrypt's. It is low, because the passphrase is a random key that nobody can guess at any speed.
	workFactor = 10
)

// Folder is the content of one backup, on the disk.
type Folder struct{ Dir, Password string }

// WorkDir returns where an engine with this folder of layers keeps Folders. Hard links and renames need the same file
// system.
func WorkDir(layers string) string { return filepath.Join(layers, datadir.LayersBackup) }

// Layers returns the backup's layers.
func (f Folder) Layers() *layerfile.Store {
	return &layerfile.Store{Dir: filepath.Join(f.Dir, layerFolder)}
}

// createEmpty creates the folder, without what an earlier use has left.
func (f Folder) createEmpty() error {
	if err := os.RemoveAll(f.Dir); err != nil {
		return err
	}
	return os.MkdirAll(f.Dir, 0o700)
}

// writeState writes the state's file. The package comment explains why it is encrypted before restic reads it.
func (f Folder) writeState(v state.View, key seal.Key, version string) error {
	to, err := age.NewScryptRecipient(f.Password)
	if err != nil {
		return err
	}
	to.SetWorkFactor(workFactor)
	file, err := os.OpenFile(filepath.Join(f.Dir, stateFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sealed, err := age.Encrypt(file, to)
	if err == nil {
		err = errors.Join(backup.Write(sealed, v, key, version), sealed.Close())
	}
	return errors.Join(err, file.Close())
}

// ReadState reads the backup's state, and checks that it is complete.
func (f Folder) ReadState() (backup.Header, *state.State, error) {
	identity, err := age.NewScryptIdentity(f.Password)
	if err != nil {
		return backup.Header{}, nil, err
	}
	file, err := os.Open(filepath.Join(f.Dir, stateFile))
	if err != nil {
		return backup.Header{}, nil, fmt.Errorf("the backup has no state: %w", err)
	}
	defer file.Close()
	var plain io.Reader
	if plain, err = age.Decrypt(file, identity); err != nil {
		return backup.Header{}, nil, fmt.Errorf("cannot decrypt the backup's state: %w", err)
	}
	return backup.Read(plain)
}

func (f Folder) writeLost(ids []string) error {
	return os.WriteFile(filepath.Join(f.Dir, lostFile), []byte(strings.Join(ids, "\n")+"\n"), 0o600)
}

// checkLayers reads all layers that a state names, except for those that were lost before the backup. It gives up as
// soon as stop returns an error.
func (f Folder) checkLayers(v state.View, stop func() error) error {
	text, err := os.ReadFile(filepath.Join(f.Dir, lostFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	done := strings.Fields(string(text)) // the lost layers, and then also those that have been read
	files := f.Layers()
	for _, image := range v.Images() {
		for _, l := range image.Layers {
			if slices.Contains(done, l.DiffId) {
				continue
			}
			if err := files.Read(l.DiffId, 0, func([]byte) error { return stop() }); err != nil {
				return fmt.Errorf("an image of stack %q is incomplete: %w", image.Stack, err)
			}
			done = append(done, l.DiffId)
		}
	}
	return nil
}
