package certs

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// planName plans the next step for a host name, whose certificate may come from these issuers.
func (p *planner) planName(name string, issuers []string) {
	c := p.view.Certificate(name)
	if c.GetUnusedSince() != nil { // a route has the name again
		c = proto.CloneOf(c)
		c.UnusedSince = nil
		p.Changes = append(p.Changes, &api.Certify{Certificate: c})
		return // the change wakes the loop, which then plans with the new row
	}
	if p.mayWithdrawElseWake(c) { // before a new order, which may need the very same record
		p.addStep(Step{Kind: Withdraw, Name: name})
		return
	}
	if !p.needsIssueElseWake(c, issuers) {
		return
	}
	needsPublicCA := !slices.Contains(issuers, api.TLSInternal)
	if needsPublicCA && p.view.IsRehearsal() {
		return // a rehearsal orders nothing, so the name must not count as in progress
	}
	if p.namesInProgress >= maxInProgress {
		return // one of the others will change the state when it is done
	}
	if needsPublicCA && len(Challenges(p.settings, name, c)) == 0 {
		return // a wildcard has to wait until the settings have a way to change DNS
	}
	if p.mayContinueElseWake(c, issuers) {
		p.namesInProgress++
		p.continueOrder(c)
		return
	}
	// The first issuer that isn't pausing after a failure gets a new order.
	for _, id := range issuers {
		if p.mayAskElseWake(c, id) {
			p.namesInProgress++
			p.planNewOrder(name, id)
			return
		}
	}
}

// needsIssueElseWake reports whether a name lacks a usable certificate from one of its issuers, or is due for renewal.
// c may be nil.
func (p *planner) needsIssueElseWake(c *api.Certificate, issuers []string) bool {
	if !isIssued(c) || !slices.Contains(issuers, c.Issuer) {
		return true
	}
	return p.isPostdated(c) || p.hasPassedElseWake(c.RenewsAt)
}

// isPostdated reports whether the cluster has signed a certificate while its clock was ahead, so that clients take it
// for not yet valid.
func (p *planner) isPostdated(c *api.Certificate) bool {
	// The hour is ca.Backdated: a certificate is valid from that long before it was signed.
	return c.Issuer == api.TLSInternal && c.ExpiresAt.AsTime().Sub(p.now) > InternalLife+time.Hour
}

// mayContinueElseWake reports whether a name has an order that can go on now. c may be nil.
func (p *planner) mayContinueElseWake(c *api.Certificate, issuers []string) bool {
	o := c.GetOrder()
	if o == nil || !slices.Contains(issuers, o.Issuer) {
		return false
	}
	// An order survives a passing failure, such as a CA that can't be reached. During the pause after that, planName
	// replaces it if another CA may be asked.
	isExpired := !p.now.Before(o.CreatedAt.AsTime().Add(orderLife))
	return p.mayAskElseWake(c, o.Issuer) && !isExpired
}

// continueOrder plans the next step of a name's order.
func (p *planner) continueOrder(c *api.Certificate) {
	o := c.Order
	needsProof := o.Token != "" // not if the CA still accepts the proof from an earlier order
	usesDNS := o.Challenge == api.ChallengeDNS
	// The CA may reach any node, so all of them should know the answer to the challenge first.
	// They do once they have applied the endpoint table up to c.Epoch, the log entry that last changed the row.
	awaitsNodes := p.appliedByNodes < c.Epoch && p.now.Before(o.CreatedAt.AsTime().Add(challengeSpreadTimeout))
	switch {
	case !needsProof || o.AcceptedAt != nil:
		p.addStep(Step{Complete, c.Name, o.Issuer})
	case usesDNS && o.PublishedAt == nil:
		p.addStep(Step{Publish, c.Name, o.Issuer})
	case usesDNS && !o.Visible:
		p.addStep(Step{Await, c.Name, o.Issuer})
	case !usesDNS && awaitsNodes:
		p.wake(p.now.Add(nodePollInterval)) // their progress isn't in the log, so no change would wake the loop
	default:
		p.addStep(Step{Accept, c.Name, o.Issuer})
	}
}

// planNewOrder plans the next step towards a certificate from an issuer.
func (p *planner) planNewOrder(name, issuer string) {
	switch i := p.view.Issuer(issuer); {
	case i == nil:
		p.addStep(Step{Kind: Create, Issuer: issuer})
	case issuer == api.TLSInternal:
		p.addStep(Step{Sign, name, issuer})
	case i.Account == "":
		p.addStep(Step{Kind: Register, Issuer: issuer})
	default:
		p.addStep(Step{Order, name, issuer})
	}
}

// mayAskElseWake reports whether an issuer may be asked for a certificate now.
func (p *planner) mayAskElseWake(c *api.Certificate, issuer string) bool {
	for _, f := range delayingFailures(p.view, c, issuer) {
		if !p.mayRetryElseWake(f) {
			return false
		}
	}
	return true
}

// mayRetryElseWake reports whether the pause after a failure is over, or was set by a clock that was wrong.
// f may be nil.
func (p *planner) mayRetryElseWake(f *api.CertificateFailure) bool {
	return state.IsMisdated(f.GetAt().AsTime(), p.now) || p.hasPassedElseWake(f.GetRetryAt())
}
