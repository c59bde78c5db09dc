package clients

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"orch/internal/atomicfile"
	"orch/internal/spelling"
)

// contextFlag is the value of --context.
var contextFlag string

// AddContextFlag adds --context, which selects the cluster that Connect connects to.
func AddContextFlag(root *cobra.Command) {
	root.PersistentFlags().StringVar(&contextFlag, "context", "",
		"`name` or file of the context to use, or ssh://[user@]host (default $ORCH_CONTEXT or $ORCH_CONTEXT_DATA, "+
			"then `orch context use`)")
}

// ContextOverridden reports whether --context or a variable overrides the default context.
func ContextOverridden() bool {
	name, err := selectedContext()
	return name != "" || err != nil
}

// LocalContext is the name of the context of this machine's cluster, which isn't saved.
const LocalContext = "local"

// Context is what an operator connects to a cluster with: credentials for its engines, or the address of one of its
// hosts for ssh.
type Context struct {
	SSH         string          `json:"ssh,omitempty"`         // ssh://[user@]host[:port]
	Credentials json.RawMessage `json:"credentials,omitempty"` // api.OperatorCredentials
	Key         string          `json:"key,omitempty"`         // PEM
	Login       json.RawMessage `json:"login,omitempty"`       // api.LoginInfo, for `orch login`
}

// ConfigDir returns the folder of the operator's contexts.
func ConfigDir() (string, error) {
	if dir := os.Getenv("ORCH_CONFIG"); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := userConfigDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a folder for contexts: %w; set ORCH_CONFIG", err)
	}
	return filepath.Join(dir, "orch"), nil
}

// contextPath returns the file of a saved context.
func contextPath(name string) (string, error) {
	dir, err := ConfigDir()
	switch {
	case err != nil:
		return "", err
	case name == dataContext || !isPlainFileName(name):
		return "", fmt.Errorf("%q can't be the name of a context", name)
	}
	return filepath.Join(dir, "contexts", name+".json"), nil
}

func isPlainFileName(name string) bool {
	return name != "" && !strings.ContainsAny(name, "/\\ ") && !strings.HasPrefix(name, ".")
}

// CurrentContext returns the name of the context in use, or "" for this machine's cluster.
func CurrentContext() (string, error) {
	name, err := selectedContext()
	if err == nil && name == "" {
		name, err = defaultContext()
	}
	if err != nil || name == LocalContext {
		return "", err
	}
	return name, nil
}

// defaultContext returns the name that UseContext has saved, or LocalContext.
func defaultContext() (string, error) {
	dir, err := ConfigDir()
	if err != nil {
		return LocalContext, nil // without a folder, nothing is saved
	}
	b, err := os.ReadFile(filepath.Join(dir, "current"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("cannot read which context is in use: %w", err)
	}
	return cmp.Or(strings.TrimSpace(string(b)), LocalContext), nil
}

// SwitchContext makes a context the default on behalf of a command that has another purpose. It returns lines for the
// operator about what changed and how to undo it, or "" if commands used that context before.
func SwitchContext(name string) (note string, err error) {
	before, err := defaultContext()
	if err != nil {
		return "", err
	}
	if err := UseContext(name); err != nil {
		return "", err
	}
	if before != name {
		note = fmt.Sprintf("Switched the default context from %s to %s. To switch back: orch context use %[1]s\n",
			before, name)
	}
	if env := os.Getenv("ORCH_CONTEXT"); env != "" && env != name {
		note += fmt.Sprintf("ORCH_CONTEXT=%s overrides the default: unset it to use context %s.\n", env, name)
	}
	if contextData != nil {
		note += fmt.Sprintf("%s overrides the default: unset it to use context %s.\n", dataVariable, name)
	}
	return note, nil
}

// UseContext makes a context the default.
func UseContext(name string) error {
	dir, err := ConfigDir()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("cannot save which context is in use: %w", err)
	}
	return atomicfile.WriteFile(filepath.Join(dir, "current"), []byte(name+"\n"), 0o600)
}

// ReadContext returns a saved or given context. A name that starts with ssh:// is a context by itself.
func ReadContext(name string) (*Context, error) {
	if strings.HasPrefix(name, "ssh://") {
		return &Context{SSH: name}, nil
	}
	if IsGivenContext(name) {
		return readGivenContext(name)
	}
	path, err := contextPath(name)
	if err != nil {
		return nil, err
	}
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, UnknownContext(name)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read context %q: %w", name, err)
	}
	c := &Context{}
	err = json.Unmarshal(b, c)
	canConnect := c.SSH != "" || c.Key != ""
	if err != nil || !canConnect {
		return nil, fmt.Errorf("context %q in %s is corrupt: import it again", name, path)
	}
	return c, nil
}

// UnknownContext returns the error for a context that doesn't exist, with the most similar name.
func UnknownContext(name string) error {
	names, err := ContextNames()
	if near := spelling.Nearest(name, names); err == nil && near != "" {
		return fmt.Errorf("there is no context %q; did you mean %q?", name, near)
	}
	return fmt.Errorf("there is no context %q; `orch context ls` lists them", name)
}

// WriteContext saves a context.
func WriteContext(name string, c *Context) error {
	path, err := contextPath(name)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("cannot save context %q: %w", name, err)
	}
	b, err := json.MarshalIndent(c, "", "  ")
	if err == nil {
		err = atomicfile.WriteFile(path, append(b, '\n'), 0o600)
	}
	if err != nil {
		return fmt.Errorf("cannot save context %q: %w", name, err)
	}
	return nil
}

// RemoveContext removes a saved context.
func RemoveContext(name string) error {
	path, err := contextPath(name)
	if err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("cannot remove context %q: %w", name, err)
	}
	return nil
}

// ContextNames returns the names of all contexts, LocalContext first.
func ContextNames() ([]string, error) {
	dir, err := ConfigDir()
	if err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(dir, "contexts", "*.json"))
	if err != nil {
		return nil, err
	}
	names := []string{LocalContext}
	for _, f := range files {
		names = append(names, strings.TrimSuffix(filepath.Base(f), ".json"))
	}
	return names, nil
}
