// Package dockerlogin reads what `docker login` has stored for the current user, in Docker's configuration file or in a
// credential helper. Its errors contain no passwords. Its functions may be called concurrently.
package dockerlogin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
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
	cfg, err := readConfig(path)
	if err != nil {
		return Credential{}, err
	}
	known := slices.Concat(slices.Sorted(maps.Keys(cfg.CredHelpers)), slices.Sorted(maps.Keys(cfg.Auths)))
	return first(keysFor(host, known), func(key string) (Credential, error) {
		helper, ok := cfg.CredHelpers[key]
		if !ok {
			helper = cfg.CredsStore
		}
		if helper != "" {
			return runHelper(ctx, helper, key)
		}
		return fromFile(ctx, path, key)
	})
}

// first returns the first credential or error that get has for one of the keys.
func first(keys []string, get func(key string) (Credential, error)) (Credential, error) {
	for _, key := range keys {
		if c, err := get(key); err != nil || c != (Credential{}) {
			return c, err
		}
	}
	return Credential{}, nil
}

func fromFile(ctx context.Context, path, key string) (Credential, error) {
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

// config is the part of Docker's configuration that says where credentials are.
type config struct {
	Auths       map[string]json.RawMessage // `docker login` adds a key even if a helper stores the credential
	CredHelpers map[string]string
	CredsStore  string
}

// readConfig reads a file that may be missing or empty.
func readConfig(path string) (cfg config, err error) {
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return cfg, nil
	}
	text, err := os.ReadFile(path)
	if err == nil && len(bytes.TrimSpace(text)) > 0 {
		err = json.Unmarshal(text, &cfg)
	}
	return cfg, err
}
