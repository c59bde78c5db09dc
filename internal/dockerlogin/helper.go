package dockerlogin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
)

// HelperPrefix is what the program of a credential helper is called, before the helper's name.
const HelperPrefix = "docker-credential-"

var helperName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)

// CheckHelper returns an error unless name can only stand for a credential helper in PATH.
func CheckHelper(name string) error {
	if !helperName.MatchString(name) {
		return fmt.Errorf("invalid credential helper %q: use a name without a path or arguments, "+
			"such as ecr-login for the program %secr-login", name, HelperPrefix)
	}
	return nil
}

// AskHelper gets the credential for a host from the program docker-credential-HELPER, using the protocol of
// github.com/docker/docker-credential-helpers. It returns the zero value if the helper has none.
func AskHelper(ctx context.Context, helper, host string) (Credential, error) {
	return first(keysFor(host, hubAliases), func(key string) (Credential, error) { return runHelper(ctx, helper, key) })
}

// helperTimeout is how long a helper may run. It leaves a person time to unlock a keyring.
const helperTimeout = 10 * time.Minute

func runHelper(ctx context.Context, helper, key string) (Credential, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, helperTimeout, fmt.Errorf("no response within %s", helperTimeout))
	defer cancel()
	program := HelperPrefix + helper
	cmd := exec.CommandContext(ctx, program, "get")
	cmd.Stdin, cmd.WaitDelay = strings.NewReader(key), time.Second
	cmd.Env = append(os.Environ(), "HOME="+HomeDir()) // helpers keep their own files there
	out, errs, err := sizelimit.Text.Output(cmd)
	if err != nil {
		output := strings.TrimSpace(string(out) + string(errs))
		switch {
		case errors.Is(err, exec.ErrNotFound):
			return Credential{}, fmt.Errorf("%s is not in PATH (%s)", program, os.Getenv("PATH"))
		case ctx.Err() != nil:
			return Credential{}, fmt.Errorf("%s did not finish: %w", program, context.Cause(ctx))
		case strings.Contains(output, "credentials not found"):
			return Credential{}, nil
		case strings.Contains(strings.ToLower(output), `"secret"`):
			output = "its output contains a credential, and is not shown"
		}
		return Credential{}, fmt.Errorf("%s: %w: %s", program, err, output)
	}
	var got struct{ Username, Secret string }
	if json.Unmarshal(out, &got) != nil { // the error would quote from the response
		return Credential{}, fmt.Errorf("%s: invalid response: it is not JSON with Username and Secret", program)
	}
	if got.Username == "<token>" {
		return Credential{IdentityToken: got.Secret}, nil
	}
	return Credential{Username: got.Username, Password: got.Secret}, nil
}
