package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// resolveServiceURLs returns the probe with a URL that this engine can request. A playbook's url() of a service is only
// a placeholder in the probe's URL, and is replaced with the address at which the engine reaches that service.
func (a *Asker) resolveServiceURLs(ctx context.Context, request rollout.ProbeOf) (*api.Probe, error) {
	p := request.Probe
	if len(api.Urls(p.GetUrl())) == 0 {
		return p, nil
	}
	if a.Address == nil {
		return nil, errors.New("this engine can't reach services by their own addresses")
	}
	var failed error
	p = proto.CloneOf(p)
	p.Url = api.ResolveUrls(p.Url, func(u api.Url) string {
		id := u.Service
		if !strings.Contains(id, "/") {
			stack, _, _ := strings.Cut(request.Service, "/")
			id = stack + "/" + id
		}
		at, err := a.Address(ctx, id, uint32(u.Port))
		if err != nil {
			failed = fmt.Errorf("cannot reach %s: %w", net.JoinHostPort(id, strconv.Itoa(u.Port)), err)
		}
		return u.Scheme + "://" + at
	})
	return p, failed
}
