package probe

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"

	"orch/engine/api"
)

// getWithStatus sends a GET request. It returns the response if that has the wanted status; the caller must
// close its body.
func (a *Asker) getWithStatus(ctx context.Context, p *api.Probe) (*httpResponse, error) {
	u, err := parseURL(p.Url)
	if err != nil {
		return nil, err
	}
	response, err := a.get(ctx, u)
	if err != nil {
		return nil, err
	}
	want := cmp.Or(int(p.Status), http.StatusOK)
	if response.StatusCode == want {
		return response, nil
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, 4*maxQuote)) // a part of it is enough
	return nil, response.unexpected(fmt.Sprintf(", want %d", want), body)
}
