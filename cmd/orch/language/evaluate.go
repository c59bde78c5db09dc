package language

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/playbooks/eval"
)

// Evaluate evaluates a playbook in a child process, which prints its output and errors.
func (in *ParamFlags) Evaluate(cmd *cobra.Command, path string) (*eval.Result, error) {
	r, err := in.evaluateInChild(cmd, path)
	if err != nil {
		return nil, err
	}
	r.Projects.PrintNotes(cmd)
	return r.Result, nil
}

// EvaluateFirst is Evaluate for a command that may go on with EvaluateFor. It leaves the notes about Compose projects
// to the caller.
func (in *ParamFlags) EvaluateFirst(cmd *cobra.Command, path string) (*Evaluated, error) {
	return in.evaluateInChild(cmd, path)
}

func (in *ParamFlags) evaluateInChild(cmd *cobra.Command, path string, flags ...string) (*Evaluated, error) {
	if err := readPipes(cmd); err != nil {
		return nil, err
	}
	args := append([]string{"eval", "--answer"}, flags...)
	if in.Env != "" {
		args = append(args, "--env="+in.Env)
	}
	for _, file := range in.Params {
		args = append(args, "--params="+file)
	}
	if output := cmd.Flag("output"); output != nil {
		args = append(args, "--output="+output.Value.String())
	}
	for _, s := range in.Set {
		args = append(args, "--set="+s)
	}
	args = append(args, in.Selection.flags()...)
	if len(in.Files) == 0 {
		args = append(args, "--", path)
	}
	var out bytes.Buffer
	if err := runInChild(cmd.Context(), path, args, &out); err != nil {
		fmt.Fprint(cmd.OutOrStdout(), out.String()) // errors, if -o json
		return nil, reportPlaybookError(cmd, err)
	}
	var a childResult
	r := &Evaluated{Result: &eval.Result{}}
	err := json.Unmarshal(out.Bytes(), &a)
	if err == nil {
		r.Projects = a.Projects
		err = r.UnmarshalBinary(a.Result)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the result of the playbook: %w", err)
	}
	return r, nil
}

// evaluateHere evaluates a playbook in this process. With quiet, it only prints errors.
func (in *ParamFlags) evaluateHere(cmd *cobra.Command, path string, im *importer, quiet bool) (*eval.Result, error) {
	o, err := in.options(cmd, path, im)
	if err != nil {
		return nil, reportPlaybookError(cmd, err)
	}
	if quiet {
		o.Print = nil
	}
	r, err := eval.Eval(cmd.Context(), o)
	if err != nil {
		im.projects.PrintNotes(cmd)
		if in.isCompose(path) {
			showSources(filepath.Dir(path), err)
		}
		return nil, reportPlaybookError(cmd, err)
	}
	if !quiet {
		for _, w := range r.Warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), w.String())
		}
	}
	return r, nil
}

// options returns the options to evaluate a playbook with the parameters that the flags set. im reads Compose files.
func (in *ParamFlags) options(cmd *cobra.Command, path string, im *importer) (eval.Options, error) {
	params, err := in.read(path)
	if err != nil {
		return eval.Options{}, err
	}
	cache, _ := os.UserCacheDir() // without one, nothing is cached
	if cache != "" {
		cache += "/orch"
	}
	o := eval.Options{
		Path: path, Program: Program(), Params: params.Values, ParamPlaces: params.Places, CacheDir: cache,
		Print: func(pos, text string) { fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", pos, text) },
	}
	im.given = params.Values
	o.Program.ReadCompose = im.composed
	if in.isCompose(path) {
		err = im.replacePlaybook(cmd.Context(), ProjectFile{Path: path, Selection: in.Selection}, &o)
	}
	return o, err
}

// reportPlaybookError returns the error of a playbook with exit code 2. With -o json, it prints the error as JSON.
func reportPlaybookError(cmd *cobra.Command, err error) error {
	var all *eval.Error
	if f := cmd.Flag("output"); errors.As(err, &all) && f != nil && f.Value.String() == "json" {
		b, err := json.Marshal(all)
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), string(b))
		return &cli.ExitError{Code: 2}
	}
	return playbookError(err)
}

// ParamFlags are the flags that set the parameters of a playbook.
type ParamFlags struct {
	Set    []string // name=value
	Params []string // files
	Env    string   // name of a file in the playbook's folder params
	Selection

	hasUsualFiles bool // Args has found Files by their default names, so nobody has chosen them
}

// Flags adds the flags to a command.
func (in *ParamFlags) Flags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&in.Set, "set", nil, "set a parameter, `name=value`; may be repeated")
	cmd.Flags().StringArrayVar(&in.Params, "params", nil,
		"read parameters from a YAML, TOML or JSON `file`; may be\nrepeated: later files win, --set wins over all")
	cmd.Flags().StringVar(&in.Env, "env", "",
		"read the parameters of an environment first, from\nparams/`name`.yaml (.toml, .json) beside the playbook")
}

// Given reports whether any parameter was set.
func (in *ParamFlags) Given() bool {
	hasParams := len(in.Set) > 0 || len(in.Params) > 0 || in.Env != ""
	return hasParams || len(in.EnvFiles) > 0 || len(in.Profiles) > 0 || in.Name != ""
}

// read returns the parameters that the flags set for a playbook.
func (in *ParamFlags) read(playbook string) (*eval.ParamSet, error) {
	all, files := &eval.ParamSet{}, in.Params
	if in.Env != "" {
		file, err := eval.EnvFile(playbook, in.Env)
		if err != nil {
			return nil, cli.Exit(2, "orch: --env: "+err.Error())
		}
		files = append([]string{file}, files...)
	}
	for _, file := range files {
		if err := all.ReadFile(file); err != nil {
			return nil, cli.Exit(2, "orch: "+err.Error())
		}
	}
	for _, s := range in.Set {
		name, value, ok := strings.Cut(s, "=")
		if !ok || name == "" {
			return nil, cli.Exit(2, fmt.Sprintf("orch: --set %q: want name=value", s))
		}
		all.Set(name, value)
	}
	return all, nil
}

// playbookError returns err with exit code 2, unless it has an exit code.
func playbookError(err error) error {
	if errors.As(err, new(*cli.ExitError)) {
		return err
	}
	if m, ok := errors.AsType[*eval.Error](err); ok {
		return cli.Exit(2, m.Error())
	}
	return cli.Exit(2, "orch: "+err.Error())
}
