package language

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/internal/atomicfile"
	"orch/playbooks/eval"
	"orch/playbooks/lsp"
)

func lspCommand() *cobra.Command {
	return &cobra.Command{
		Use: "lsp", Short: "Start the language server, for editors",
		Long: `Speak the Language Server Protocol over standard input and output. Playbooks are
evaluated while you type, in child processes with limits. Editors start this
command themselves: docs/editors.md has their settings.`,
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if in, ok := cmd.InOrStdin().(*os.File); ok && xterm.IsTerminal(int(in.Fd())) {
				return cli.Exit(2, "orch: `orch lsp` is started by an editor, not in a terminal\n"+
					"See docs/editors.md for the settings of your editor.")
			}
			server := lsp.Server{
				Check: eval.Sandbox{}.Check, Program: Program(), LibraryDir: libraryDir(), Log: cmd.ErrOrStderr(),
			}
			err := server.Run(cmd.Context(), cmd.InOrStdin(), term.Raw(cmd.OutOrStdout()))
			if errors.Is(err, lsp.ErrNoShutdown) {
				return &cli.ExitError{Code: 1} // as the protocol says; nobody reads a message
			}
			return err
		},
	}
}

// libraryDir returns a folder with the library's files, for editors to open. It returns "" if there is no place for it.
func libraryDir() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	files := eval.LibraryFiles()
	sum := sha256.New()
	for _, id := range slices.Sorted(maps.Keys(files)) {
		sum.Write(files[id])
	}
	dir := filepath.Join(cache, "orch", "library-"+hex.EncodeToString(sum.Sum(nil))[:12])
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return ""
	}
	for id, text := range files {
		file := filepath.Join(dir, strings.TrimPrefix(id, "@orch//"))
		if _, err := os.Stat(file); err == nil {
			continue
		}
		if err := atomicfile.WriteFile(file, text, 0o400); err != nil {
			return ""
		}
	}
	return dir
}
