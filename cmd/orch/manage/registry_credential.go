package manage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/security/registry"
	"orch/internal/dockerlogin"
)

// credentialFlags say where `orch registry login` gets its credential.
type credentialFlags struct {
	username, helper  string
	stdin, fromDocker bool
}

func (f *credentialFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.username, "username", "u", "", "the user's `name` at the registry")
	cmd.Flags().BoolVar(&f.stdin, "password-stdin", false, "read the password or token from standard input")
	cmd.Flags().BoolVar(&f.fromDocker, "from-docker", false, `copy what "docker login" has stored on this machine`)
	cmd.Flags().StringVar(&f.helper, "exec", "", "Docker credential `helper` that nodes run at each pull")
}

// check returns an error unless the flags name one source, or there is a terminal to ask on.
func (f *credentialFlags) check(cmd *cobra.Command) error {
	hasHelper := cmd.Flags().Changed("exec")
	switch {
	case f.stdin && f.fromDocker, hasHelper && (f.stdin || f.fromDocker):
		return errors.New("use only one of --password-stdin, --from-docker and --exec")
	case f.username != "" && (f.fromDocker || hasHelper):
		return errors.New("--from-docker and --exec supply the user name: leave out --username")
	case hasHelper:
		return dockerlogin.CheckHelper(f.helper)
	case f.stdin && f.username == "":
		return errors.New("--password-stdin needs --username")
	case !f.stdin && !f.fromDocker && cli.Terminal(cmd) == nil:
		return errors.New("there is no terminal to ask for the password: use --password-stdin, --from-docker or --exec")
	}
	return nil
}

// read returns the credential for a host.
func (f *credentialFlags) read(cmd *cobra.Command, host string) (*api.RegistryCredential, error) {
	c := &api.RegistryCredential{Username: f.username}
	var err error
	switch in := cli.Terminal(cmd); {
	case f.helper != "":
		c.Helper = strings.TrimPrefix(f.helper, dockerlogin.HelperPrefix)
	case f.fromDocker:
		return dockerCredential(cmd, host)
	case in == nil:
		var text []byte
		text, err = registry.PasswordLimit.Read("the password", cmd.InOrStdin())
		warnOfMark(cmd, "the password", text)
		c.Password = strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r")
	default:
		err = askCredential(in, c)
	}
	return c, err
}

func dockerCredential(cmd *cobra.Command, host string) (*api.RegistryCredential, error) {
	c, err := dockerlogin.Read(cmd.Context(), host)
	switch {
	case err != nil:
		return nil, err
	case c.IdentityToken != "": // Docker ignores the password then
		return &api.RegistryCredential{Username: c.Username, IdentityToken: c.IdentityToken}, nil
	case c.Password == "":
		return nil, fmt.Errorf("%s has no login for %s: run `docker login %[2]s` first, or leave out --from-docker",
			dockerlogin.ConfigPath(), host)
	}
	return &api.RegistryCredential{Username: c.Username, Password: c.Password}, nil
}

// askCredential asks for what c lacks. The terminal is raw meanwhile, so Ctrl-C ends the input and echo is restored.
func askCredential(in *os.File, c *api.RegistryCredential) error {
	before, err := xterm.MakeRaw(int(in.Fd()))
	if err != nil {
		return fmt.Errorf("cannot use the terminal: %w", err)
	}
	t := xterm.NewTerminal(struct {
		io.Reader
		io.Writer
	}{in, os.Stderr}, "Username: ")
	if c.Username == "" {
		c.Username, err = t.ReadLine()
		c.Username = strings.TrimSpace(c.Username)
	}
	if err == nil {
		c.Password, err = t.ReadPassword("Password: ")
	}
	_ = xterm.Restore(int(in.Fd()), before) // fails only if the terminal is gone
	switch {
	case errors.Is(err, io.EOF):
		return cli.Exit(1, "\nNothing was changed.")
	case len(c.Password) >= terminalLine:
		return errors.New("the password is too long for a terminal: pipe it to --password-stdin")
	}
	return err
}

// terminalLine is the length at which xterm.Terminal truncates a line.
const terminalLine = 4096
