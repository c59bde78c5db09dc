package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/sizelimit"
)

// loginAsJob logs in with the token of the CI job that runs this command, and returns the credentials and their key.
func loginAsJob(
	ctx context.Context, cluster clients.Cluster, audience, rule string,
) (*api.OperatorCredentials, []byte, error) {
	if audience == "" {
		return nil, nil, errors.New("the login file was written without a trust rule: an admin can add one with " +
			"`orch cluster trust add`, and then run `orch cluster login file` again")
	}
	token, err := jobToken(ctx, audience)
	if err != nil {
		return nil, nil, err
	}
	key, csr, err := clients.NewKey()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	r, err := clients.Call(ctx, cluster.Login, &api.LoginRequest{CiToken: token, CiRule: rule, Csr: csr})
	if err != nil {
		return nil, nil, err
	}
	return r, key, nil
}

// jobToken returns a token for an audience. GitLab puts it into a variable that the job declares; GitHub issues one on
// request.
func jobToken(ctx context.Context, audience string) (string, error) {
	if token := strings.TrimSpace(os.Getenv("ORCH_ID_TOKEN")); token != "" {
		return token, nil
	}
	address, secret := os.Getenv("ACTIONS_ID_TOKEN_REQUEST_URL"), os.Getenv("ACTIONS_ID_TOKEN_REQUEST_TOKEN")
	if address == "" || secret == "" {
		return "", fmt.Errorf("this job has no ID token. On GitHub, give it `permissions: {id-token: write}`; "+
			"on GitLab, give it `id_tokens: {ORCH_ID_TOKEN: {aud: %q}}`", audience)
	}
	token, err := requestActionsToken(ctx, address, secret, audience)
	if err != nil {
		return "", fmt.Errorf("cannot get an ID token from GitHub Actions: %w", err)
	}
	return token, nil
}

// requestActionsToken follows "Methods for requesting the OIDC token" in
// https://docs.github.com/actions/reference/security/oidc.
func requestActionsToken(ctx context.Context, address, secret, audience string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return "", err
	}
	query := request.URL.Query()
	query.Set("audience", audience)
	request.URL.RawQuery = query.Encode()
	request.Header.Set("Authorization", "Bearer "+secret)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("it responded with %s", response.Status)
	}
	var body struct{ Value string }
	if err := json.NewDecoder(sizelimit.Text.Reader("the response", response.Body)).Decode(&body); err != nil {
		return "", fmt.Errorf("invalid response: %w", err)
	}
	if body.Value == "" {
		return "", errors.New("its response has no token")
	}
	return body.Value, nil
}
