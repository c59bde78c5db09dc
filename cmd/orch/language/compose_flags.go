package language

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/engine/spec"
	"orch/internal/prose"
	"orch/internal/shellwords"
	"orch/playbooks/compose/project"
)

// Selection is what the flags of `docker compose` say about a project.
type Selection struct {
	Files    []string `json:"files,omitempty"`     // exactly these are merged; none: a named file and its override
	EnvFiles []string `json:"env_files,omitempty"` // none: .env
	Profiles []string `json:"profiles,omitempty"`  // none: COMPOSE_PROFILES
	Name     string   `json:"name,omitempty"`      // "": COMPOSE_PROJECT_NAME, the file's name, or the folder's
}

// ComposeFlags adds the flags of a Selection to a command whose argument is a playbook or a Compose file, and checks
// its arguments. Path returns the file.
func (in *ParamFlags) ComposeFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&in.Files, "file", "f", nil,
		"Compose `file` instead of a playbook, without its override\nfile; may be repeated, later ones win")
	cmd.Flags().StringArrayVar(&in.EnvFiles, "env-file", nil,
		"read a Compose file's variables from this `file` instead\nof .env; may be repeated")
	cmd.Flags().StringArrayVar(&in.Profiles, "profile", nil,
		"run the services of a Compose `profile`; may be repeated,\n* means all")
	projectNameFlag(cmd, &in.Name)
	cmd.Args = in.Args
}

// projectName is the value of -p.
type projectName string

func projectNameFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().VarP((*projectName)(name), "project-name", "p",
		"`name` of the Compose project and its stack, instead of\nthe one in its file, or its folder's")
}

func (n *projectName) String() string { return string(*n) }

func (n *projectName) Type() string { return "string" }

// Set also refuses an empty name, as from an unset variable, which would deploy over the stack with the default name.
func (n *projectName) Set(name string) error {
	if !spec.IsComposeProject(name) {
		return errors.New("use up to 63 lowercase letters, digits, - and _, and start with a letter or a digit")
	}
	*n = projectName(name)
	return nil
}

// Args checks that a command has a playbook or Compose files. Without an argument or -f, it finds the files as Compose
// does, provided that COMPOSE_FILE or a flag shows that Compose is meant.
func (in *ParamFlags) Args(cmd *cobra.Command, args []string) error {
	// This comes first, as the files that the shell's variables add below don't count as flags.
	hasComposeFlag := len(in.Selection.flags()) > 0
	if len(args) == 0 && len(in.EnvFiles) == 0 {
		in.EnvFiles = envFilesOfShell()
	}
	mixesArgumentAndFlag := len(args) > 0 && len(in.Files) > 0
	hasSeveralFiles := len(args) > 1 && IsCompose(args[0]) && IsCompose(args[1])
	switch {
	case len(args) > 0 && hasComposeFlag && !IsCompose(args[0]):
		return cli.Exit(2, "orch: -f, -p, --env-file and --profile are for Compose files, but "+args[0]+
			" is a playbook: use --set, --params or --env")
	case mixesArgumentAndFlag, hasSeveralFiles:
		return cli.Exit(2, "orch: to merge Compose files, name each with -f, such as -f "+
			strings.Join(append(args, in.Files...), " -f "))
	case len(args) == 0 && len(in.Files) == 0:
		var err error
		if in.Files, err = project.Named(".", in.EnvFiles, shell()); err != nil {
			return playbookError(err)
		}
		if len(in.Files) == 0 && hasComposeFlag {
			in.Files = project.Usual(".")
			in.hasUsualFiles = true
		}
	}
	for _, file := range in.Files {
		if filepath.Ext(file) == ".star" {
			return cli.Exit(2, "orch: -f is for Compose files: name the playbook "+file+" without it")
		} else if file == "-" {
			return cli.Exit(2, "orch: cannot read a Compose file from standard input: save it in the project's folder")
		}
	}
	if len(in.Files) > 0 {
		return nil
	}
	if usual := project.Usual("."); len(args) == 0 && usual != nil {
		return cli.Exactly("a playbook, or a Compose file such as "+usual[0])(cmd, args)
	}
	return cli.Exactly("a playbook")(cmd, args)
}

// envFilesOfShell returns the files that Compose's own variables put in the place of .env, or nil.
func envFilesOfShell() []string {
	if files := os.Getenv("COMPOSE_ENV_FILES"); files != "" {
		return strings.Split(files, ",")
	}
	if isOff, _ := strconv.ParseBool(os.Getenv("COMPOSE_DISABLE_ENV_FILE")); isOff {
		return []string{os.DevNull}
	}
	return nil
}

// Path returns the playbook or the first Compose file of a command whose arguments have been checked, or "".
func (in *ParamFlags) Path(args []string) string {
	if len(in.Files) > 0 {
		return in.Files[0]
	}
	return strings.Join(args, "")
}

// Words returns the arguments that make another command read the same files.
func (in *ParamFlags) Words(args []string) string {
	return shellwords.Join(append(in.Selection.flags(), args...))
}

// isCompose is IsCompose, except that -f takes files of any name.
func (s Selection) isCompose(path string) bool { return len(s.Files) > 0 || IsCompose(path) }

func (s Selection) flags() (all []string) {
	for _, file := range s.Files {
		all = append(all, "-f", file)
	}
	for _, file := range s.EnvFiles {
		all = append(all, "--env-file", file)
	}
	for _, name := range s.Profiles {
		all = append(all, "--profile", name)
	}
	if s.Name != "" {
		all = append(all, "-p", s.Name)
	}
	return all
}

// absolute returns a selection that means the same in any folder.
func (s Selection) absolute() (Selection, error) {
	for _, paths := range []*[]string{&s.Files, &s.EnvFiles} {
		var all []string
		for _, path := range *paths {
			abs, err := filepath.Abs(path)
			if err != nil {
				return s, err
			}
			all = append(all, abs)
		}
		*paths = all
	}
	return s, nil
}

// shell returns the variables of this process.
func shell() map[string]string {
	all := map[string]string{}
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		all[name] = value
	}
	return all
}

// RefuseOverride returns an error if a project has got its override file without being asked to. That file is for
// development, and often publishes ports that must stay closed on a server.
func (in *ParamFlags) RefuseOverride(r *Evaluated) error {
	for _, f := range r.Projects.Files {
		isChosen := len(f.Files) > 0 && !in.hasUsualFiles
		files := project.WithOverride(f.Path)
		if isChosen || len(files) == 1 {
			continue
		}
		file, override := filepath.Base(files[0]), filepath.Base(files[1])
		wayOut := fmt.Sprintf("give compose() a file that has `include: [%s]` to leave it out, or "+
			"`include: [{path: [%[1]s, %s]}]` to merge it", file, override)
		if !f.Module {
			files = cli.Texts(files, fromCurrentFolder)
			wayOut = fmt.Sprintf("use `-f %s` to leave it out, or `-f %[1]s -f %s` to merge it",
				shellwords.Quote(files[0]), shellwords.Quote(files[1]))
		}
		return cli.Exit(2, fmt.Sprintf("orch: %s is only merged for a cluster on this machine alone: %s",
			override, wayOut))
	}
	return nil
}

// fromCurrentFolder returns an absolute path as an operator would type it.
func fromCurrentFolder(path string) string {
	dir, _ := os.Getwd() // without it, Rel fails
	if relative, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(relative) {
		return relative
	}
	return path
}

// mergeNotes says which files a project consists of, if that isn't just the one that was named. files are those that
// were read, and named is the value of COMPOSE_FILE.
func mergeNotes(f ProjectFile, files []string, named string) (notes []string) {
	names := cli.Texts(files, filepath.Base)
	if len(files) > 1 {
		notes = append(notes, describeMerge(f, files))
	}
	isArgument := len(f.Files) == 0 && !f.Module // as in `orch deploy compose.yml`
	if isArgument && named != "" && named != strings.Join(names, ":") {
		notes = append(notes, fmt.Sprintf("Ignoring COMPOSE_FILE=%s, because the command names a file: name none to "+
			"use it.", named))
	}
	if envFilesOfShell() != nil && len(f.EnvFiles) == 0 && !f.Module {
		notes = append(notes, "Ignoring COMPOSE_ENV_FILES and COMPOSE_DISABLE_ENV_FILE: they only count with -f or "+
			"COMPOSE_FILE.")
	}
	return notes
}

// describeMerge names the files of a project, and says how to omit an override file that orch has added by itself.
func describeMerge(f ProjectFile, files []string) string {
	if len(f.Files) > 0 {
		return "Merging " + prose.List(files) + "."
	}
	names := cli.Texts(files, filepath.Base)
	if f.Module {
		return fmt.Sprintf("Merging %s. To leave the override out, give compose() a file that only has "+
			"`include: [%s]`.", prose.List(names), names[0])
	}
	return fmt.Sprintf("Merging %s. To leave the override out, use `-f %s`.",
		prose.List(names), shellwords.Quote(f.Path))
}
