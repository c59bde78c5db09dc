package restic

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"orch/internal/atomicfile"
	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
	"orch/internal/textfile"
)

const maxKeyFile = 1 << 20

var (
	trailingComment = lazyregexp.New(`\s+#.*`)
	// typesetBoundary matches the first or last line of a PEM block with an en or em dash.
	typesetBoundary = lazyregexp.New(`[–—]-*(BEGIN|END) `)
)

// KeyFile has all that is needed to read a target's backups without the cluster.
type KeyFile struct {
	Cluster   string // name
	ClusterID string
	Target    string // name
	URL       string
	Key       string // the recovery key
	Access    Access
}

// Repository returns the repository at a path below the target.
func (f KeyFile) Repository(path string) Repository { return At(f.URL, f.Key, path, f.Access) }

const keyFileHead = `# The recovery key of an orch backup target. Anyone who has this file can read
# and delete the backups, and nobody can restore them without it. Keep it
# outside the cluster, for example in a password manager.
#
# To restore the whole cluster on empty hosts:
#   orch bootstrap hosts.txt --restore URL --key THIS_FILE
# To restore a volume with restic alone:
#   export RESTIC_PASSWORD=$(printf %s volumes/STACK/VOLUME |
#     openssl dgst -sha256 -hmac KEY | sed 's/.* //')
#   restic -r URL/volumes/STACK/VOLUME restore latest --target FOLDER

`

// keyFileHeadWithoutTarget starts the file of a key that only encrypts files.
const keyFileHeadWithoutTarget = `# The recovery key of the files that "orch cluster backup" writes. Nobody can
# restore them without it. Keep it outside the cluster, for example in a
# password manager.
#
# To restore the cluster:
#   orch cluster restore BACKUP --key THIS_FILE

`

// Text returns the content of the file: lines of "name: value". A value of several lines follows its name, indented.
func (f KeyFile) Text() []byte {
	text := []byte(keyFileHead)
	if f.URL == "" {
		text = []byte(keyFileHeadWithoutTarget)
	}
	line := func(name, value string) {
		if value != "" {
			text = fmt.Appendf(text, "%s: %s\n", name, value)
		}
	}
	block := func(name, value string) {
		value = strings.TrimSpace(string(textfile.LF([]byte(value))))
		if value != "" {
			text = fmt.Appendf(text, "%s:\n  %s\n", name, strings.ReplaceAll(value, "\n", "\n  "))
		}
	}
	line("cluster", f.Cluster)
	line("cluster-id", f.ClusterID)
	line("target", f.Target)
	line("url", f.URL)
	line("key", f.Key)
	for _, name := range slices.Sorted(maps.Keys(f.Access.Env)) {
		line(name, f.Access.Env[name])
	}
	block("ca", string(f.Access.CA))
	block("ssh-key", string(f.Access.SSHKey))
	block("host-keys", f.Access.HostKeys)
	return text
}

// CheckPath returns an error unless a path is free, or has an earlier version of this file.
func (f KeyFile) CheckPath(path string) error {
	old, err := ReadKeyFile(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("%s exists, and is not overwritten: %w", path, err)
	case old.Key != f.Key:
		return fmt.Errorf("%s has another recovery key, and is not overwritten", path)
	case old.ClusterID != "" && old.ClusterID != f.ClusterID:
		return fmt.Errorf("%s is the key file of another cluster (%s, %s), and is not overwritten",
			path, old.Cluster, old.ClusterID)
	case old.Target != "" && old.Target != f.Target && old.URL != f.URL: // It may be renamed or moved, but not both.
		return fmt.Errorf("%s is the key file of target %q, and is not overwritten", path, old.Target)
	}
	return nil
}

// Write saves the file for its owner alone, and syncs it. It replaces only what CheckPath allows.
func (f KeyFile) Write(path string) error {
	if err := f.CheckPath(path); err != nil {
		return err
	}
	if err := atomicfile.WriteFile(path, f.Text(), 0o600); err != nil {
		return fmt.Errorf("cannot save the recovery key: %w", err)
	}
	return nil
}

// ReadKeyFile reads a file that Write has saved, even after an editor or a password manager has handled it.
func ReadKeyFile(path string) (KeyFile, error) {
	b, err := sizelimit.Limit{Max: maxKeyFile, Hint: "it is not a recovery key file"}.ReadFile(path)
	if err != nil {
		return KeyFile{}, fmt.Errorf("cannot read the recovery key: %w", err)
	}
	f, err := ParseKeyFile(b)
	if err != nil {
		return KeyFile{}, fmt.Errorf("cannot read the recovery key in %s: %w", path, err)
	}
	return f, nil
}
