package manage

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/shellwords"
)

func stackPlaybook() *cobra.Command {
	var release uint64
	var dir string
	cmd := &cobra.Command{
		Use: "playbook STACK", Short: "Print the playbook that a stack was deployed from", Args: cli.Exactly("a stack"),
		Long: `Print the playbook that a stack was deployed from. With --dir, write it to a
folder, with all files that it loads and its parameters, to deploy it from
there. Only you can open that folder, because it may hold private configs.`,
		Example: "  orch stack playbook shop\n  orch stack playbook shop --release 7 --dir shop",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.GetPlaybookRequest{Stack: args[0], Release: release}
		r, err := clients.Call(cmd.Context(), client.GetPlaybook, request)
		if err != nil {
			return err
		}
		notes := cmd.ErrOrStderr()
		if len(r.Amended) > 0 {
			fmt.Fprintf(notes, "Operators have changed the stack since it was deployed from this playbook:\n  %s\n",
				strings.Join(r.Amended, "\n  "))
		}
		if dir != "" {
			return writePlaybook(cmd, dir, r)
		}
		if p := r.ParamsJson; p != "" && p != "{}" {
			fmt.Fprintln(notes, "It was deployed with the parameters "+p)
		}
		files := sources(r.Bundle)
		if n := len(files) - 1; n > 0 {
			fmt.Fprintf(notes, "It loads %s: --dir writes all of them to a folder\n", cli.Counted(n, "other file"))
		}
		_, err = cmd.OutOrStdout().Write(files[r.Bundle.Root])
		return err
	})
	cmd.Flags().Uint64Var(&release, "release", 0, "print the playbook of this `release` instead of the latest")
	cmd.Flags().StringVar(&dir, "dir", "", "write all files to this `folder`, which must be new or empty")
	return cmd
}

// sources returns the files of a bundle by their path from the playbook's folder, without those of orch's library. The
// files of packages are in the folder vendor.
func sources(b *api.Bundle) map[string][]byte {
	files := map[string][]byte{}
	for _, f := range b.Files {
		rest, isInPackage := strings.CutPrefix(f.Path, "@") // @PACKAGE//FILE
		if !isInPackage {
			files[f.Path] = f.Content
			continue
		}
		pkg, file, _ := strings.Cut(rest, "//")
		if pkg != "orch" {
			files[path.Join("vendor", pkg, file)] = f.Content
		}
	}
	return files
}

// writePlaybook writes a bundle to a folder, with its parameters beside it.
func writePlaybook(cmd *cobra.Command, dir string, p *api.GetPlaybookResponse) error {
	if old, err := os.ReadDir(dir); err == nil && len(old) > 0 {
		return cli.Exit(1, fmt.Sprintf("orch: folder %s is not empty: nothing was written", dir))
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("cannot write the playbook: %w", err)
	}
	// Any file may hold a private config. The folder protects them, and not their own modes, because compose() and
	// builds pass those on to containers, whose users could then no longer read the files.
	if err := os.Chmod(dir, 0o700); err != nil { // another user owns it, or its file system has no modes
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: other users may be able to read the playbook's files: %v\n", err)
	}
	files := sources(p.Bundle)
	run := "orch deploy " + shellwords.Quote(filepath.Join(dir, filepath.FromSlash(p.Bundle.Root)))
	if p.ParamsJson != "" && p.ParamsJson != "{}" {
		name := paramsFileName(files)
		files[name] = []byte(p.ParamsJson + "\n")
		run += " --params " + shellwords.Quote(filepath.Join(dir, name))
	}
	for name, content := range files {
		if !filepath.IsLocal(filepath.FromSlash(name)) {
			return fmt.Errorf("the release has a file outside its folder: %q", name)
		}
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return fmt.Errorf("cannot write the playbook: %w", err)
		}
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return fmt.Errorf("cannot write the playbook: %w", err)
		}
	}
	return cli.Report(cmd, nil, "Wrote %s to %s; deploy it with: %s", cli.Counted(len(files), "file"), dir, run)
}

// paramsFileName returns a name for the parameters' file that none of a playbook's own files has.
func paramsFileName(files map[string][]byte) string {
	name := "params.json"
	for n := 2; ; n++ {
		if _, isTaken := files[name]; !isTaken {
			return name
		}
		name = fmt.Sprintf("params-%d.json", n)
	}
}
