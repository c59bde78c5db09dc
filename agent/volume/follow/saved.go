package follow

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"orch/internal/lazyregexp"
)

// FileName returns the name of the file or folder for an id. It must not change, as the files outlive upgrades.
func FileName(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%x", sum[:12])
}

var fileName = lazyregexp.New(`^[0-9a-f]{24}$`)

// Paths returns the paths of a folder's entries whose names are from FileName. Any other entry is a temporary file, or
// belongs to someone who shares the data folder. The folder doesn't exist before the node's first step.
func Paths(dir string) (all []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if fileName.MatchString(e.Name()) {
			all = append(all, filepath.Join(dir, e.Name()))
		}
	}
	return all
}

// Save stores the result of a step with a function of package atomicfile. Call it before reporting the result: a
// restarted agent must not repeat work whose report may be on its way into the log.
func Save(path string, result proto.Message, write func(string, []byte, os.FileMode) error) error {
	b, err := proto.Marshal(result)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err != nil {
		return err
	}
	return write(path, b, 0o600)
}

// Load reads a saved result, and reports whether there is one.
func Load(path string, result proto.Message) bool {
	b, err := os.ReadFile(path)
	return err == nil && proto.Unmarshal(b, result) == nil
}
