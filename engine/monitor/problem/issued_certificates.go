package problem

import (
	"fmt"

	"orch/engine/api"
	"orch/internal/span"
)

// examineCertificates reports the certificates that the cluster fails to get from a CA.
func (ev *Evidence) examineCertificates(add func(Finding)) {
	for _, r := range ev.Routes {
		c := r.Certificate
		if c.GetState() != api.CertificateFailing {
			continue
		}
		left := c.ExpiresAt.AsTime().Sub(ev.Now)
		hasExpired := c.ExpiresAt != nil && left <= 0
		var problem string
		switch {
		case c.ExpiresAt == nil:
			problem = "HTTPS fails, because its first certificate can't be issued"
		case hasExpired:
			problem = "its certificate has expired, and can't be renewed"
		default:
			problem = "its certificate expires in " + span.Coarse(left) + ", and can't be renewed"
		}
		advice := fmt.Sprintf("run `orch route check %s`; if its checks pass, the cause may be at the CA. "+
			"orch keeps trying, and `orch route retry %[1]s` tries at once", r.Host)
		f := subject(KindRoute, r.Host).finding(CodeCertificateNotRenewed, problem+": "+c.Reason, advice)
		add(f.withRemedy(RemedyRetryRoute).criticalIf(hasExpired))
	}
}
