// Package target seals the secrets of backup targets, derives their repositories, and tests a target before it is
// stored. All functions may be called concurrently.
package target

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/internal/restic"
)

// ClusterTag is the tag of a stored state that has the id of its cluster.
const ClusterTag = "cluster"

func sealName(target string) string { return "backup-target:" + target }

// Seal returns the value of BackupTarget.sealed for the target with a name.
func Seal(key seal.Key, name string, secrets *api.BackupSecrets) ([]byte, error) {
	plain, err := proto.Marshal(secrets)
	if err != nil {
		return nil, err
	}
	return key.Seal(sealName(name), plain)
}

// Secrets returns the recovery key and the credentials of a target.
func Secrets(key seal.Key, t *api.BackupTarget) (*api.BackupSecrets, error) {
	if t == nil {
		return nil, errors.New("the backup target doesn't exist; `orch backup target ls` lists them")
	}
	secrets := &api.BackupSecrets{}
	plain, err := key.Open(sealName(t.Name), t.Sealed)
	if err == nil {
		err = proto.Unmarshal(plain, secrets)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot open backup target %q: %w", t.Name, err)
	}
	return secrets, nil
}

// Repository returns the repository of a subject on a target. It opens no other one.
func Repository(key seal.Key, t *api.BackupTarget, subject string) (*api.BackupRepository, error) {
	secrets, err := Secrets(key, t)
	if err != nil {
		return nil, err
	}
	r := repositoryAt(t.Url, secrets, api.RepositoryPath(subject))
	r.ReadOnly = t.ReadOnly
	return r, nil
}

func repositoryAt(url string, secrets *api.BackupSecrets, path string) *api.BackupRepository {
	r := restic.At(url, secrets.RecoveryKey, path, restic.Access{}) // only for the URL and the password
	return &api.BackupRepository{Url: r.URL, Password: r.Password, Access: secrets.Access}
}
