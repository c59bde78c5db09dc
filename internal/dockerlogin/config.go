// Package dockerlogin reads what `docker login` has stored for the current user, in Docker's configuration file or in a
// credential helper. Its errors contain no passwords. Its functions may be called concurrently.
package dockerlogin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"oras.land/oras-go/v2/registry/remote/credentials"
)

// Credential is what a client sends to a registry. The zero value stands for none.
type Credential struct {
	Username, Password string
	IdentityToken      string // exchanged for a RegistryToken
	RegistryToken      string // a bearer token
}

// ServerAddress returns the name under which Docker stores the credential for a host, as it is in the names of images.
func ServerAddress(host string) string { return credentials.ServerAddressFromRegistry(host) }

// HomeDir returns the user's home folder. Like Docker's CLI, it consults the user database if $HOME is unset, as it is
// in a systemd unit without User=.
func HomeDir() string {
	if home := os.Getenv("HOME"); home != "" {
		return home
	}
	if u, err := user.Current(); err == nil {
		return u.HomeDir
	}
	return "/" // what container runtimes give a user who is not in the database
}

// ConfigPath returns the path of Docker's configuration file.
func ConfigPath() string {
	if dir := os.Getenv("DOCKER_CONFIG"); dir != "" {
		return filepath.Join(dir, "config.json")
	}
	return filepath.Join(HomeDir(), ".docker", "config.json")
}

// Read returns the credential for a host, or the zero value if there is none. The file is read each time, so renewed
// tokens are used at once.
func Read(ctx context.Context, host string) (Credential, error) {
	path := ConfigPath()
	c, err := lookup(ctx, path, host)
	if err != nil {
		return c, fmt.Errorf("cannot read the credentials for %s from %s: %w", host, path, err)
	}
	return c, nil
}

// lookup returns the credential for a host from the helper that Docker's config file names, or else from the file.
// oras reads the file. Its helpers are of no use here: they would get no $HOME in a daemon, their errors would be lost,
// and a hung child of theirs would block the pull.
func lookup(ctx context.Context, path, host string) (Credential, error) {
	key := ServerAddress(host)
	helper, err := helperFor(path, key)
	if err != nil {
		return Credential{}, err
	}
	if helper != "" {
		return AskHelper(ctx, helper, host)
	}
	file, err := credentials.NewFileStore(path)
	if err != nil {
		return Credential{}, err
	}
	c, err := file.Get(ctx, key)
	if err != nil { // its text may contain the password
		return Credential{}, errors.New(`"auth" is not USER:PASSWORD in base64; run ` + "`docker login` again")
	}
	return Credential{c.Username, strings.TrimRight(c.Password, "\x00"), c.RefreshToken, c.AccessToken}, nil
}

// helperFor returns the name of a registry's credential helper, or "" for the file, which may be missing or empty.
func helperFor(path, key string) (string, error) {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return "", nil
	}
	text, err := os.ReadFile(path)
	if err != nil || len(bytes.TrimSpace(text)) == 0 {
		return "", err
	}
	var config struct {
		CredHelpers map[string]string
		CredsStore  string
	}
	err = json.Unmarshal(text, &config)
	if helper, ok := config.CredHelpers[key]; ok {
		return helper, err
	}
	return config.CredsStore, err
}
