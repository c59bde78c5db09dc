package endpoints

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"

	"orch/engine/api"
)

// desired is what one epoch of the table asks of this node. It is computed under the controller's lock and applied
// without it, because the kernel and the proxy may be slow.
type desired struct {
	epoch            uint64
	local            map[string]Local
	published        *api.Published
	internal         []*api.InternalNetwork
	blockedNetworks  []uint32 // from link-local addresses
	blockedTasks     map[string]bool
	inbound          *api.Inbound
	gateways         []string
	autoscaledStacks map[string]bool
	overlay          *api.Overlay     // nil without an Overlayer
	namespaces       []*api.Namespace // nil without a Virtualizer
	shrunkRoles      map[string]bool  // the virtual addresses of roles that have lost a target
}

// apply puts the table into effect, and returns false if a part of it has failed. Until the engine has sent one,
// everything stays as the previous agent process left it. Only a failure of the proxy keeps the epoch from being
// reported to the engine. The other parts are retried without holding it back.
func (p *Controller) apply(ctx context.Context) (complete bool) {
	want, hasTable := p.beginApply()
	if !hasTable {
		return true
	}
	if p.Autoscaled != nil {
		p.Autoscaled(want.autoscaledStacks)
	}
	complete = p.prepareHost(want)
	proxyErr := p.Proxy.Publish(want.published) // the networks don't depend on the proxy, so they follow in any case
	if p.Overlay != nil {
		if !p.resolve(ctx, want.overlay) {
			complete = false
		}
		p.Overlay.Overlay(want.overlay)
	}
	// Names come last, so that no task learns a virtual address before its namespace has the rules for it.
	names := &api.Names{}
	if p.Virtual != nil {
		var needsRetry bool
		names, needsRetry = p.writeVirtuals(want)
		if needsRetry {
			complete = false
		}
	}
	if proxyErr == nil {
		proxyErr = p.Proxy.Resolve(names)
	}
	if !p.report(proxyErr) {
		return false
	}
	listeners := listenersOf(want.published.Routes)
	addresses := addressesOf(want.published.Routes)
	p.mu.Lock()
	p.applied = want.epoch
	p.listeners = listeners
	p.addresses = addresses
	p.mu.Unlock()
	p.Ended() // the new count of connections also tells the engine the epoch
	return complete
}

// beginApply computes the desired state. It also updates the ports inside this host, and the targets that roles allow.
func (p *Controller) beginApply() (want desired, hasTable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.table
	if t.services == nil {
		return desired{}, false
	}
	want = desired{epoch: t.epoch, local: p.local, published: t.published(p.Node, p.local)}
	p.ports().releaseRemoved(t.services)
	inside := t.inside(p.Node, p.local, p.ports()) // assigns the ports that the namespaces below refer to
	want.internal = t.internal(inside)
	want.blockedNetworks, want.blockedTasks = t.blockedFromLinkLocal(p.Node)
	want.published.Routes = append(want.published.Routes, inside...)
	if p.Overlay != nil {
		want.overlay = t.overlay(p.Node)
	}
	if p.Virtual != nil {
		want.namespaces = t.namespaces(p.Node, p.local, p.ports())
		want.shrunkRoles = p.roleEnds.allow(t.allowedTargets(p.Node, p.local))
	}
	isMeshed := len(want.overlay.GetPeers()) > 0
	want.inbound = t.inbound(p.Node, inside, isMeshed)
	want.autoscaledStacks = t.autoscaledStacks()
	want.gateways = t.gateways()
	return want, true
}

// prepareHost writes the firewall and routing rules that have to exist before ports are published. It adjusts
// want.published to the outcome.
func (p *Controller) prepareHost(want desired) (ok bool) {
	if p.Firewall != nil {
		p.Firewall.Internal(want.internal) // first, as it finds out whether an earlier agent has redirected DNS
		p.Firewall.BlockLinkLocal(want.blockedNetworks, want.blockedTasks)
	}
	movesDNS := p.usesSpareDNSPort(want.published)
	if movesDNS {
		admitSpareDNSPort(want.inbound)
	}
	if p.Admitter != nil {
		p.Admitter.Admit(want.inbound) // before the DNS server moves, or the redirected queries would be dropped
	}
	repliesErr := p.routeReplies(want.published, want.local)
	var moveErr error
	if movesDNS {
		moveErr = p.moveDNS(want.published, want.gateways)
	}
	p.withholdDNSPort(want.published, moveErr)
	return p.reportPorts(errors.Join(repliesErr, moveErr))
}

// writeVirtuals writes the rules for virtual addresses, and returns the names that tasks may resolve from then on.
func (p *Controller) writeVirtuals(want desired) (names *api.Names, needsRetry bool) {
	settled, needsRetry := p.Virtual.Virtual(want.namespaces)
	p.presenceChanged.Set()
	p.mu.Lock()
	names = p.table.names(p.Node, p.local, settled)
	p.roleEnds.written(want.namespaces, settled, want.shrunkRoles)
	p.mu.Unlock()
	p.rolesChanged.Set()
	p.doubtsChanged.Set()
	return names, needsRetry
}

// reportPorts is like report, for the rules that published ports need. It keeps the error for Ports.
func (p *Controller) reportPorts(err error) (ok bool) {
	p.mu.Lock()
	before := p.portsFailed
	p.portsFailed = err
	p.mu.Unlock()
	if err != nil && (before == nil || before.Error() != err.Error()) {
		cmp.Or(p.Logger, slog.Default()).Error("cannot prepare this host for published ports; retrying", "error", err)
	}
	return err == nil
}

// resolve replaces the names of hosts by their addresses. It returns false if some could not be resolved.
func (p *Controller) resolve(ctx context.Context, o *api.Overlay) (ok bool) {
	failed := strings.Join(p.hosts.resolve(ctx, o), ", ")
	if failed != p.unresolved && failed != "" {
		cmp.Or(p.Logger, slog.Default()).Error("cannot look up other nodes' addresses; retrying", "names", failed)
	}
	p.unresolved = failed
	return failed == ""
}

// report logs an error unless the last one was the same. It reports whether there was none.
func (p *Controller) report(failed error) (ok bool) {
	text := ""
	if failed != nil {
		text = failed.Error()
	}
	if text != p.logged && text != "" {
		cmp.Or(p.Logger, slog.Default()).Error("cannot apply the endpoint table; retrying", "error", failed)
	}
	p.logged = text
	return failed == nil
}
