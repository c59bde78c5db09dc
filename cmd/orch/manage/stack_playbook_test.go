package manage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// writtenPlaybook writes a playbook that has parameters and loads a file, and returns its folder and the output.
func writtenPlaybook(t *testing.T, file string) (dir, output string) {
	dir = filepath.Join(t.TempDir(), "copy")
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	files := []*api.BundleFile{{Path: "shop.star"}, {Path: file, Content: []byte("bundled")}}
	p := &api.GetPlaybookResponse{Bundle: &api.Bundle{Root: "shop.star", Files: files}, ParamsJson: `{"n":1}`}
	require.NoError(t, writePlaybook(cmd, dir, p))
	return dir, out.String()
}

func TestParametersReplaceNoBundledFile(t *testing.T) {
	dir, output := writtenPlaybook(t, "params.json")
	content, err := os.ReadFile(filepath.Join(dir, "params.json"))
	require.NoError(t, err)
	require.Equal(t, "bundled", string(content))
	require.FileExists(t, filepath.Join(dir, "params-2.json"))
	require.Contains(t, output, "params-2.json")
}

func TestOthersCannotReadAWrittenPlaybook(t *testing.T) {
	dir, _ := writtenPlaybook(t, "key.pem")
	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
}
