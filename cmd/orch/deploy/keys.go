package deploy

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/cmd/internal/build"
	"orch/cmd/internal/keyfiles"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
)

// refuseKeysInFolders returns an error if a folder that a stack delivers has a key of orch, or the file of a secret.
// Leaving the file out instead would only show once a task misses it.
func refuseKeysInFolders(stack *api.StackSpec, secretFiles []string) error {
	const wayOut = "move it out of its folder, and give it to the tasks that need it as a secret"
	// Contents are compared, because a bundle has neither links nor the real paths of a Compose project's folders.
	secrets := map[string][]byte{}
	for _, file := range secretFiles {
		secrets[file], _ = draft.SecretLimit.ReadFile(file) // whatever needs the value reports an error
	}
	for _, c := range stack.Configs {
		isFromFolder := strings.Contains(c.Name, "/")
		if !isFromFolder || len(c.Content) == 0 {
			continue
		}
		if keyfiles.IsOwn(c.Content) {
			return fmt.Errorf("config %q is a key of orch: %s", c.Name, wayOut)
		}
		for file, value := range secrets {
			if bytes.Equal(c.Content, value) {
				return fmt.Errorf("config %q has the secret in %s: %s", c.Name, file, wayOut)
			}
		}
	}
	return nil
}

// keepKeysOutOfGit makes Git ignore the files of a stack's secrets. It does the same for orch's own keys in the
// playbook's folder, which may be older than the repository or may have been copied there.
func keepKeysOutOfGit(ctx context.Context, dir string, secretFiles []string) {
	files := slices.Clone(secretFiles)
	entries, _ := os.ReadDir(dir) // a folder that can't be listed can't be committed either
	for _, e := range entries {
		if file := filepath.Join(dir, e.Name()); e.Type().IsRegular() && isOwnKey(file) {
			files = append(files, file)
		}
	}
	for _, file := range files {
		_ = build.KeepOutOfGit(ctx, file) // refusing the deployment wouldn't take a file out of the repository
	}
}

func isOwnKey(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	head, _ := io.ReadAll(io.LimitReader(file, keyfiles.HeadSize)) // what can't be read can't be committed
	return keyfiles.IsOwn(head)
}
