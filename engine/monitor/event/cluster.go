package event

import (
	"bytes"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
)

// clusterEvent describes a change of the cluster's row. A rotation of the CA has three events: the new root becomes
// Trust.Next, it starts to sign while the old one becomes Trust.Previous, and the old one is dropped.
func clusterEvent(before, after *api.Cluster) []*api.Event {
	e := &api.Event{Scope: api.ScopeCluster}
	old, current := before.GetTrust(), after.GetTrust()
	switch {
	case before == nil:
		e.Type, e.Message = "cluster.created", after.Name
	case current.GetNext() != nil && old.GetNext() == nil:
		e.Type, e.Message = "cluster.ca", "a new CA is being spread"
	case current.GetPrevious() != nil && old.GetPrevious() == nil:
		e.Type, e.Message = "cluster.ca", "the new CA signs"
	case current.GetPrevious() == nil && old.GetPrevious() != nil:
		e.Type, e.Message = "cluster.ca", "the old CA is dropped"
	case !bytes.Equal(before.UnlockKey, after.UnlockKey):
		e.Type, e.Message = "cluster.autolock", "on, with a new key"
		if len(after.UnlockKey) == 0 {
			e.Message = "off"
		}
	default:
		return nil
	}
	return []*api.Event{e}
}

// operatorEvent describes any change of an operator's row. Even a further login or a replaced key gives another key
// access to the cluster, which a webhook may be watching for.
func operatorEvent(o *api.Operator) []*api.Event {
	text := o.Name + " (" + o.Role + "), by " + o.CreatedBy
	return []*api.Event{{Scope: api.ScopeCluster, Type: "operator.added", Message: text}}
}

func certificateEvent(before, after *api.Certificate) []*api.Event {
	e := &api.Event{Scope: api.ScopeCluster}
	hasNewChain := len(after.Chain) > 0 && !after.ExpiresAt.AsTime().Equal(before.GetExpiresAt().AsTime())
	isStandIn := after.Issuer == api.TLSSecret // the route has served it before
	switch n := len(after.Failures); {
	case hasNewChain && !isStandIn:
		e.Type = "certificate.issued"
		e.Message = fmt.Sprintf("%s, by %s, until %s", after.Name, certs.CA(after.Issuer),
			after.ExpiresAt.AsTime().Format(time.DateOnly))
	case n > 0 && after.Failures[n-1].At.AsTime().After(lastFailure(before)):
		f := after.Failures[n-1]
		e.Type, e.Message = "certificate.failed", fmt.Sprintf("%s: %s: %s", after.Name, certs.CA(f.Issuer), f.Reason)
		e.Hostname = after.Name
	default:
		return nil
	}
	return []*api.Event{e}
}

// lastFailure returns the time of the last failed attempt to get a certificate. The newest is the last in the list.
func lastFailure(c *api.Certificate) (at time.Time) {
	if n := len(c.GetFailures()); n > 0 {
		at = c.Failures[n-1].At.AsTime()
	}
	return at
}

// issuerEvent returns the event of a new failure that concerns a whole CA, and not one certificate.
func issuerEvent(before, after *api.Issuer) []*api.Event {
	failure := after.Failure
	if failure == nil || failure.At.AsTime().Equal(before.GetFailure().GetAt().AsTime()) {
		return nil
	}
	message := certs.CA(after.Id) + ": " + failure.Reason
	return []*api.Event{{Scope: api.ScopeCluster, Type: "certificate.failed", Message: message}}
}
