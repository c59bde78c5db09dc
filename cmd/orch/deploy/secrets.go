package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/internal/shellwords"
	"orch/internal/span"
)

// givenSecrets reads the values of secrets with a source on this machine. dir is the playbook's folder. A secret whose
// variable or file is missing here isn't among them: it keeps its value, or the engine says that it has none.
// Values in the playbook's Compose projects come first.
func givenSecrets(
	cmd *cobra.Command, all []*api.SecretSpec, dir string, projects *language.Projects,
) (given []*api.GivenSecret, err error) {
	inProjects, err := projectSecrets(projects)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		source := s.GetSource()
		if source == nil || source.Encrypted != nil {
			continue // the engines have the value, generate it or decrypt it
		}
		if value := inProjects[s.Name]; len(value) > 0 {
			given = append(given, &api.GivenSecret{Name: s.Name, Value: value})
			continue
		}
		value, where, err := readSecretSource(cmd, source, dir)
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot get the value of secret %s: %w", s.Name, err)
		case len(value) > 0:
			given = append(given, &api.GivenSecret{Name: s.Name, Value: value})
		case len(source.Command) > 0:
			return nil, fmt.Errorf("cannot get the value of secret %s: %s is empty", s.Name, where)
		default:
			fmt.Fprintf(cmd.ErrOrStderr(),
				"Secret %s: %s is missing or empty here. The secret keeps its value, if any.\n", s.Name, where)
		}
	}
	return given, nil
}

// readSecretSource returns the value of a secret, and a description of its source for messages. A missing variable or
// file gives an empty value.
func readSecretSource(cmd *cobra.Command, source *api.SecretSource, dir string) (value []byte, where string, _ error) {
	if source.Env != "" {
		return []byte(os.Getenv(source.Env)), "the variable " + source.Env, nil
	}
	if source.File != "" {
		file := source.File
		if !filepath.IsAbs(file) {
			file = filepath.Join(dir, file)
		}
		value, err := draft.SecretLimit.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		return value, "the file " + source.File, err
	}
	value, err := output(cmd, source.Command, dir)
	return value, "the output of " + shellwords.Join(source.Command), err
}

// secretCommandTimeout is how long the command of a secret may run. It leaves a person time to unlock a vault.
const secretCommandTimeout = 10 * time.Minute

// output runs a program in a folder and returns what it prints.
func output(cmd *cobra.Command, command []string, dir string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), secretCommandTimeout)
	defer cancel()
	run := exec.CommandContext(ctx, command[0], command[1:]...)
	run.Dir, run.Stdin = dir, os.Stdin // it may ask for a password
	out, stderr, err := draft.SecretLimit.Output(run)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("it didn't finish within %s", span.Format(secretCommandTimeout))
	}
	stderr = bytes.TrimSpace(stderr)
	if err != nil && len(stderr) > 0 {
		return nil, fmt.Errorf("%s: %w: %s", shellwords.Join(command), err, stderr)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", shellwords.Join(command), err)
	}
	return out, nil
}
