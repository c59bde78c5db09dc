package docker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/registry"

	"orch/engine/api"
	"orch/internal/dockerlogin"
)

// login is how this node authenticates at a registry, for one pull or lookup.
type login struct {
	auth           registry.AuthConfig // the zero value: it doesn't
	host           string
	stack          string
	isFromCluster  bool  // otherwise it is from the node's own Docker configuration
	fallbackReason error // why a login that the cluster may have isn't used
}

var errMirrored = errors.New("the cluster's login is not used, because Docker would send it to this node's " +
	"registry-mirrors: remove those, or run `docker login` on the node")

// pullLogin asks the engines for a stack's login. If they don't answer, the node's own is used.
func (r *Runtime) pullLogin(ctx context.Context, host, stack string) (login, error) {
	var shared *api.RegistryCredential
	var failed error
	if r.cfg.Engines != nil {
		shared, failed = r.cfg.Engines.RegistryLogin(ctx, host, stack)
	}
	l, err := r.login(ctx, host, stack, shared)
	if failed != nil {
		l.fallbackReason = fmt.Errorf("the node used its own Docker configuration, because it could not get "+
			"the cluster's login: %w", failed)
	}
	return l, err
}

// loginTimeout is how long a credential helper may take on a node, where nobody answers its prompts.
const loginTimeout = time.Minute

// login returns the cluster's login if there is one, and otherwise the node's own.
func (r *Runtime) login(ctx context.Context, host, stack string, shared *api.RegistryCredential) (login, error) {
	l := login{host: host, stack: stack, isFromCluster: shared != nil}
	if l.isFromCluster && host == hubDomain {
		// The daemon gives a pull's credentials to each endpoint that it tries (moby, distribution/pull_v2.go).
		info, err := r.docker().Info(ctx)
		if err != nil {
			return l, r.plain(err)
		}
		if info.RegistryConfig != nil && len(info.RegistryConfig.Mirrors) > 0 {
			l.isFromCluster = false
			l.fallbackReason = errMirrored
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, loginTimeout, fmt.Errorf("no response within %s", loginTimeout))
	defer cancel()
	var c dockerlogin.Credential
	var err error
	if l.isFromCluster {
		c, err = clusterCredential(ctx, host, shared)
	} else {
		c, err = dockerlogin.Read(ctx, host)
	}
	if c != (dockerlogin.Credential{}) {
		l.auth = registry.AuthConfig{
			ServerAddress: dockerlogin.ServerAddress(host), Username: c.Username, Password: c.Password,
			IdentityToken: c.IdentityToken, RegistryToken: c.RegistryToken,
		}
	}
	return l, err
}

// clusterCredential returns the credential that the cluster stores, or gets it from the helper that the cluster names.
func clusterCredential(
	ctx context.Context, host string, shared *api.RegistryCredential,
) (dockerlogin.Credential, error) {
	if shared.Helper == "" {
		return dockerlogin.Credential{
			Username: shared.Username, Password: shared.Password, IdentityToken: shared.IdentityToken,
		}, nil
	}
	c, err := askHelper(ctx, shared.Helper, host)
	if err != nil {
		return c, fmt.Errorf("cannot use the cluster's login for %s: %w; repair the helper on this node, or run "+
			"`orch registry login %[1]s` again", host, err)
	}
	return c, nil
}

// askHelper runs the helper of a cluster's login.
func askHelper(ctx context.Context, helper, host string) (dockerlogin.Credential, error) {
	var none dockerlogin.Credential
	if err := dockerlogin.CheckHelper(helper); err != nil {
		return none, err
	}
	c, err := dockerlogin.AskHelper(ctx, helper, host)
	if err == nil && c == none {
		err = fmt.Errorf("%s%s has no credentials for it", dockerlogin.HelperPrefix, helper)
	}
	return c, err
}

// header encodes the login for Docker's API.
func (l login) header() (string, error) {
	if l.auth == (registry.AuthConfig{}) {
		return "", nil
	}
	return registry.EncodeAuthConfig(l.auth)
}

// explain adds to the error of a pull or a lookup what to do, if its cause is known, and why the cluster's login wasn't
// used.
func (l login) explain(err error) error {
	err = explainPlainHTTP(err, l.host)
	// With mirrors, logging the cluster in wouldn't help, and errMirrored says what does.
	if isRefusal(err) && l.fallbackReason != errMirrored {
		err = l.suggestLogin(err)
	}
	if l.fallbackReason != nil {
		err = fmt.Errorf("%w; %v", err, l.fallbackReason)
	}
	return err
}

// suggestLogin adds to a registry's refusal how to log in.
func (l login) suggestLogin(err error) error {
	command := "`orch registry login " + l.host + "`"
	if l.isFromCluster {
		return fmt.Errorf("%w; the registry refused the cluster's login for stack %s, which may have expired: "+
			"check the image's name, or run %s again, with the --stack that `orch registry ls` shows",
			err, l.stack, command)
	}
	if l.auth != (registry.AuthConfig{}) {
		return fmt.Errorf("%w; if the image is private, run %s: the node's own credentials in %s may have expired",
			err, command, dockerlogin.ConfigPath())
	}
	return fmt.Errorf("%w; if the image is private, run %s", err, command)
}
