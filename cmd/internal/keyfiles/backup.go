package keyfiles

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"filippo.io/age"
)

// An encrypted backup is a line of JSON, the label, followed by a backup as engines write it (engine/store/backup),
// which age has encrypted with a recovery key as its passphrase.

// BackupStart is how a backup starts, whether it is encrypted or not.
const BackupStart = `{"orch_backup":`

const encrypted = "encrypted"

// workFactor is scrypt's. It is low, because the passphrase is a random key that nobody can guess at any speed.
const workFactor = 10

// label has the fields of a backup's header that are no secret, and says which key opens it.
type label struct {
	Format    any       `json:"orch_backup"` // encrypted; a header has a number here
	Cluster   string    `json:"cluster"`
	Index     uint64    `json:"index"`
	CreatedAt time.Time `json:"created_at"`
	Version   string    `json:"version"`
	KeyFile   string    `json:"key_file"`
}

// EncryptBackup copies a backup, and encrypts it with a recovery key. keyFile is the name of that key's file.
func EncryptBackup(to io.Writer, from io.Reader, key, keyFile string) error {
	recipient, err := age.NewScryptRecipient(key)
	if err != nil {
		return err
	}
	recipient.SetWorkFactor(workFactor)
	plain := bufio.NewReader(from)
	header, err := plain.ReadBytes('\n')
	if err != nil {
		return err
	}
	var l label
	if err := json.Unmarshal(header, &l); err != nil {
		return err
	}
	l.Format, l.KeyFile = encrypted, keyFile
	if err := json.NewEncoder(to).Encode(l); err != nil {
		return err
	}
	sealed, err := age.Encrypt(to, recipient)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sealed, io.MultiReader(bytes.NewReader(header), plain)); err != nil {
		return err // without its last chunk, nobody can take the file for a whole backup
	}
	return sealed.Close()
}

// DecryptBackup returns a backup as engines read it. One that isn't encrypted needs none of the recovery keys.
func DecryptBackup(file []byte, keys ...string) ([]byte, error) {
	line, sealed, _ := bytes.Cut(file, []byte("\n"))
	var l label
	if json.Unmarshal(line, &l) != nil || l.Format != encrypted {
		return file, nil // the restore reports a damaged header
	}
	for _, key := range keys {
		identity, err := age.NewScryptIdentity(key)
		if err != nil {
			return nil, err
		}
		plain, err := age.Decrypt(bytes.NewReader(sealed), identity)
		if _, isOtherKey := errors.AsType[*age.NoIdentityMatchError](err); isOtherKey {
			continue
		}
		var content []byte
		if err == nil {
			content, err = io.ReadAll(plain)
		}
		if err != nil {
			return nil, fmt.Errorf("the backup is damaged or incomplete: %w", err)
		}
		return content, nil
	}
	return nil, fmt.Errorf("the backup is encrypted with the recovery key in %q: name that file with --key", l.KeyFile)
}
