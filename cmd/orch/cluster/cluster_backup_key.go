package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/restic"
	"orch/internal/shellwords"
)

// A keyFile is a recovery key, and the path that it has on this machine.
type keyFile struct {
	restic.KeyFile
	path string
}

// keyFilesHere returns the recovery keys that have their default names in the current folder.
func keyFilesHere() (all []keyFile) {
	paths, _ := filepath.Glob("*.recovery-key") // the pattern is valid
	for _, path := range paths {
		if f, err := restic.ReadKeyFile(path); err == nil {
			all = append(all, keyFile{f, path})
		}
	}
	return all
}

// backupKeyFlags choose the key that encrypts a backup.
type backupKeyFlags struct{ key, saveKey string }

// choose returns the key. It never creates one unasked, and never takes one from the cluster: a script that copies the
// backup elsewhere would leave that key behind, to be lost with the host.
func (f backupKeyFlags) choose(ctx context.Context, client clients.Cluster) (keyFile, error) {
	if f.key != "" {
		given, err := restic.ReadKeyFile(f.key)
		return keyFile{given, f.key}, err
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return keyFile{}, err
	}
	if f.saveKey != "" {
		return createKeyFile(ctx, f.saveKey, info.Cluster)
	}
	for _, found := range keyFilesHere() {
		if found.ClusterID == info.Cluster.GetId() {
			return found, nil
		}
	}
	return keyFile{}, cli.Exit(2, "orch: this folder has no recovery key of the cluster to encrypt the backup with: "+
		"name one with --key FILE, or create one with --save-key NAME.recovery-key")
}

func createKeyFile(ctx context.Context, path string, cluster *api.Cluster) (keyFile, error) {
	if _, err := os.Lstat(path); err == nil {
		return keyFile{}, fmt.Errorf("%s exists, and is not overwritten: `--key %s` uses it again",
			path, shellwords.Quote(path))
	}
	if err := build.KeepOutOfGit(ctx, path); err != nil {
		return keyFile{}, err
	}
	f := restic.KeyFile{Cluster: cluster.GetName(), ClusterID: cluster.GetId(), Key: restic.NewKey()}
	return keyFile{f, path}, f.Write(path)
}

// isSameFile reports whether two paths lead to one file that exists.
func isSameFile(a, b string) bool {
	first, _ := os.Stat(a) // SameFile is false for nil
	second, _ := os.Stat(b)
	return os.SameFile(first, second)
}
