package language

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
	"orch/playbooks/packages/project"
)

// modFlags are the flags of all commands that fetch packages.
type modFlags struct {
	mirrors []string
	offline bool
}

func modCommand() *cobra.Command {
	in := &modFlags{}
	cmd := &cobra.Command{
		Use: "mod", Short: "Fetch, pin and publish packages of playbooks",
		Long: `Fetch, pin and publish packages: folders of playbooks that others load with
load("@acme//canary.star", "canary").

orch.mod.star declares which packages the playbooks beside it need, orch.sum
pins the content of each one, and vendor/ has their files, so that playbooks run
without a network. Keep all three in version control.

A build uses one version of each package: the highest that any package requires,
as with Go modules.

A source is one of:
  https://github.com/acme/base.git          a git repository with tags like v1.2.0
  oci://oci.example.com/acme/base           a registry, with "docker login"
  https://example.com/base-{version}.tar.gz an archive for each version
  ../base                                   a folder, copied at each "get"`,
		Example: `  orch mod init
  orch mod get acme@1.4.0 https://github.com/acme/playbooks.git
  orch mod ls -u
  orch mod publish oci://oci.example.com/acme/base`,
	}
	cmd.PersistentFlags().StringArrayVar(&in.mirrors, "mirror", nil,
		"fetch from other addresses, `FROM=TO`; may be repeated (default $ORCH_MIRROR)")
	cmd.PersistentFlags().BoolVar(&in.offline, "offline", false, "use only vendor/ and the cache")
	cmd.AddCommand(modInitCommand(), modGetCommand(in), modTidyCommand(in), modVerifyCommand(in),
		modVendorCommand(in), modWhyCommand(in), modListCommand(in), modPublishCommand(in))
	return cmd
}

// open opens the project of the current folder.
func (in *modFlags) open(cmd *cobra.Command) (*project.Project, error) {
	text := cmp.Or(strings.Join(in.mirrors, ","), os.Getenv("ORCH_MIRROR"))
	mirrors, err := packages.ParseMirrors(text)
	if err != nil {
		return nil, cli.Exit(2, "orch: "+err.Error())
	}
	c := fetch.Client{Offline: in.offline, Mirrors: mirrors}
	c.Starts = func(what string) { fmt.Fprintln(cmd.ErrOrStderr(), "fetching "+what) }
	if cache, err := os.UserCacheDir(); err == nil { // without one, nothing is cached
		c.Cache = filepath.Join(cache, "orch", "packages")
	}
	p, err := project.Open(".", Program().Host(), c)
	if err != nil {
		return nil, cli.Exit(2, "orch: "+err.Error())
	}
	return p, nil
}

// withProject returns the RunE of a command that works on the project: it opens that and calls run.
func (in *modFlags) withProject(
	run func(cmd *cobra.Command, p *project.Project, args []string) error,
) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		p, err := in.open(cmd)
		if err != nil {
			return err
		}
		return run(cmd, p, args)
	}
}

func modInitCommand() *cobra.Command {
	return &cobra.Command{
		Use: "init [NAME]", Short: "Create orch.mod.star in this folder", Args: cli.UpTo(1),
		Long: `Create orch.mod.star in this folder, which becomes the root of the playbooks in
and below it: load("//lib/x.star", ...) starts here. NAME is the name under
which others would load them; default: the name of the folder.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := project.Init(".", strings.Join(args, ""))
			return cli.Report(cmd, err, "created %s of %s; `orch mod get` adds packages", packages.FileName, name)
		},
	}
}

func modGetCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME[@VERSION] [SOURCE]", Short: "Add a package, or change its version",
		Long: `Add a package, or change its version, with all packages that it needs. Without
VERSION, get the newest one. NAME@none removes it. SOURCE is only needed the
first time; see "orch mod --help". If anything fails, nothing changes.`,
		Example: `  orch mod get acme@1.4.0 https://github.com/acme/playbooks.git
  orch mod get acme
  orch mod get base ../base
  orch mod get acme@none`,
		Args: cobra.MatchAll(cli.AtLeastOne("a package"), cli.UpTo(2)),
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, args []string) error {
			name, version, _ := strings.Cut(args[0], "@")
			source := strings.Join(args[1:], "")
			if version == "none" {
				r, err := p.Remove(cmd.Context(), name)
				return printChanges(cmd, r, err)
			}
			if version == "latest" {
				version = ""
			}
			if kind, err := packages.KindOf(source); err == nil && kind == packages.Folder {
				if source, err = fromRoot(p.Dir, source); err != nil {
					return err
				}
			}
			r, err := p.Get(cmd.Context(), name, version, source)
			if err := printChanges(cmd, r, err); err != nil {
				return err
			}
			if got := r.Graph.Find(name); version != "" && got.Version != strings.TrimPrefix(version, "v") {
				fmt.Fprintf(cmd.OutOrStdout(), "%s is selected, as another package needs it: `orch mod why %s`\n",
					got, name)
			}
			return nil
		}),
	}
}

// fromRoot returns a folder, written relative to the current one, relative to the root.
func fromRoot(root, folder string) (string, error) {
	if filepath.IsAbs(folder) {
		return folder, nil
	}
	abs, err := filepath.Abs(folder)
	if err != nil {
		return "", err
	}
	rel, err := filepath.Rel(root, abs)
	if err != nil {
		return "", err
	}
	if filepath.IsLocal(rel) {
		return "./" + filepath.ToSlash(rel), nil
	}
	return filepath.ToSlash(rel), nil
}

func modTidyCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "tidy", Short: "Remove unused packages and pin the others", Args: cli.Exactly(),
		Long: `Make orch.mod.star and orch.sum match the playbooks: remove packages that no
playbook loads, and add indirect dependencies that a playbook loads directly.
Also pin the files of packages that have no source and are kept in vendor/ by
hand.`,
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, _ []string) error {
			loaded, err := eval.LoadedPackages(p.Dir)
			if err != nil {
				return playbookError(err)
			}
			r, err := p.Tidy(cmd.Context(), loaded)
			return printChanges(cmd, r, err)
		}),
	}
}

func modVendorCommand(in *modFlags) *cobra.Command {
	return &cobra.Command{
		Use: "vendor", Short: "Write the pinned packages to vendor/", Args: cli.Exactly(),
		Long: `Write all packages to vendor/, as orch.sum pins them. Files that were changed
there are replaced.`,
		RunE: in.withProject(func(cmd *cobra.Command, p *project.Project, _ []string) error {
			r, err := p.Vendor(cmd.Context())
			if err := printChanges(cmd, r, err); err != nil {
				return err
			}
			return cli.Report(cmd, nil, "vendor/ has %s", cli.Counted(len(r.Graph.Packages), "package"))
		}),
	}
}

// printChanges prints what a command has changed. It returns err.
func printChanges(cmd *cobra.Command, r *project.Result, err error) error {
	var tampered packages.TamperedError
	switch {
	case errors.As(err, &tampered):
		return cli.Exit(1, "orch: "+tampered.Error())
	case err != nil:
		return err
	}
	for _, c := range r.Changes {
		text := c.Kind + " " + packages.Requirement{Name: c.Name, Version: c.New}.String()
		switch {
		case c.Kind == "removed":
			text = "removed " + packages.Requirement{Name: c.Name, Version: c.Old}.String()
		case c.Kind == "updated" && c.Old != c.New:
			text = fmt.Sprintf("updated %s %s -> %s", c.Name, c.Old, c.New)
		case c.Kind == "added" && c.By[0].Name != "":
			text += ", which " + c.By[0].Name + " needs"
		}
		fmt.Fprintln(cmd.OutOrStdout(), text)
	}
	return nil
}
