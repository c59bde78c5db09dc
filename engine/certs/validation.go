package certs

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

const (
	// validationTimeout is how long a CA may try to validate a name. Then the order has failed, so that another
	// challenge or another CA gets its turn.
	validationTimeout = 10 * time.Minute
	// minPollInterval is the shortest pause between two requests for the status of an order.
	minPollInterval = time.Second
)

// Progress is the status of an order that hasn't failed.
type Progress struct {
	Chain      [][]byte // DER; empty: the certificate isn't issued yet
	Validating bool     // the CA hasn't validated the name yet
	Reason     string   // why its last attempt to do so failed; empty: none has
}

// Accepted returns the row of a name after the CA was asked to validate the challenge of its order. That is recorded
// because Let's Encrypt doesn't show it: a challenge stays pending until its validation has ended.
func Accepted(c *api.Certificate, now time.Time) *api.Certificate {
	c = proto.CloneOf(c)
	if c.Order != nil { // the name may have become unused during the step, which drops its order
		c.Order.AcceptedAt = timestamppb.New(now)
	}
	return c
}

// Polled returns the pause before the status of an unfinished order is requested again, which grows with the time that
// the CA has taken. It returns a *Problem if the validation has taken too long.
func Polled(o *api.CertificateOrder, p Progress, now time.Time) (pause time.Duration, err error) {
	// An order that needs no proof is never accepted. Once the name is validated, only orderLife limits the wait.
	elapsed := now.Sub(cmp.Or(o.AcceptedAt, o.CreatedAt).AsTime())
	if !p.Validating || elapsed < validationTimeout {
		return max(minPollInterval, elapsed/10), nil
	}
	reason := fmt.Sprintf("it did not validate the name within %.0f minutes", validationTimeout.Minutes())
	if p.Reason != "" {
		reason += ": " + p.Reason
	}
	return 0, &Problem{Reason: reason, EndsOrder: true, ChallengeFailed: true}
}

// Retrying returns the row of a name whose CA has failed to validate it for this reason, and keeps trying.
func Retrying(c *api.Certificate, reason string) *api.Certificate {
	c = proto.CloneOf(c)
	if c.Order != nil {
		c.Order.ValidationError = reason
	}
	return c
}
