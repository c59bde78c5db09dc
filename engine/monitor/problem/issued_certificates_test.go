package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestAFailingRenewalSaysWhetherTheCertificateHasExpired(t *testing.T) {
	ev := healthy()
	examine := func(left time.Duration) Finding {
		ev.Routes = []*api.RouteStatus{{Host: "shop.test", Certificate: &api.CertificateStatus{
			State: api.CertificateFailing, Reason: "rate limit", ExpiresAt: timestamppb.New(ev.Now.Add(left)),
		}}}
		found := ev.Examine()
		require.Len(t, found, 1)
		return found[0]
	}
	valid := examine(20 * 24 * time.Hour)
	require.Equal(t, "its certificate expires in 20d, and can't be renewed: rate limit", valid.Problem)
	require.NotEqual(t, Critical, valid.Severity)

	expired := examine(-time.Minute)
	require.Equal(t, "its certificate has expired, and can't be renewed: rate limit", expired.Problem)
	require.Equal(t, Critical, expired.Severity)
}
