package dataplane

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
)

// gatewayTimeout is how long a task whose links look broken has to connect to its host.
const gatewayTimeout = time.Second

// brokenPaths are the paths between tasks and their host that don't work.
type brokenPaths []linkPath

// cutOff is a fault in the links between some tasks and their host.
type cutOff struct {
	fault    string
	services []string // the ids of those tasks' services
}

func (c cutOff) Error() string { return c.fault }

// checkLinks examines the links between each task and this host, and reports each fault once. Every other check of a
// task's traffic depends on them, so it runs first, and returns the paths that those have to leave out.
func (p *Plane) checkLinks(ctx context.Context, found report) brokenPaths {
	suspects := p.readBrokenPaths()
	if len(suspects) == 0 {
		return nil
	}
	// A task that manages its own interfaces, or a host with unusual routing, may look broken and still work.
	samples := suspects.onePerFault()
	isCutOff := make([]bool, len(samples))
	var work sync.WaitGroup
	for i, path := range samples {
		work.Go(func() { isCutOff[i] = isCutOffFromHost(ctx, path.Attachment) })
	}
	work.Wait()
	// Docker takes the links of a task apart when it ends, and the bridge after the last task. So they are read again.
	var broken brokenPaths
	now := p.readBrokenPaths()
	for i, path := range samples {
		affected := now.withFault(path.fault())
		if isCutOff[i] && len(affected) > 0 {
			found("", api.CheckLinks, cutOff{path.fault(), affected.services()}, "")
			broken = append(broken, affected...)
		}
	}
	return broken
}

func (p *Plane) readBrokenPaths() (broken brokenPaths) {
	attachments := p.Attachments()
	if len(attachments) == 0 {
		return nil
	}
	for _, path := range readLinkPaths(attachments, p.Probes()) {
		if path.fault() != "" {
			broken = append(broken, path)
		}
	}
	return broken
}

// isCutOffFromHost reports whether a task still runs, and fails to connect to the DNS server on its gateway.
func isCutOffFromHost(ctx context.Context, a endpoints.Attachment) bool {
	server := net.JoinHostPort(api.Gateway(a.Network.Subnet), strconv.Itoa(api.DNSPort))
	err := sockets.InNamespace(a.Namespace, func() error {
		_, err := connect(ctx, server, gatewayTimeout)
		return err
	})
	_, statErr := os.Stat(a.Namespace)
	hasEnded := errors.Is(err, os.ErrNotExist) || statErr != nil
	return err != nil && !hasEnded
}

func (b brokenPaths) onePerFault() (samples brokenPaths) {
	isSampled := map[string]bool{}
	for _, path := range b {
		if fault := path.fault(); !isSampled[fault] {
			isSampled[fault] = true
			samples = append(samples, path)
		}
	}
	return samples
}

func (b brokenPaths) withFault(fault string) (some brokenPaths) {
	for _, path := range b {
		if path.fault() == fault {
			some = append(some, path)
		}
	}
	return some
}

func (b brokenPaths) services() (ids []string) {
	for _, path := range b {
		ids = append(ids, path.Service)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// affects reports whether a probe would start from a task whose path to the probe's network is broken.
func (b brokenPaths) affects(probe endpoints.Probe) bool {
	return slices.ContainsFunc(b, func(path linkPath) bool {
		return path.Task == probe.Task && path.Network.Id == probe.Network.Id
	})
}

// hasBridgeFault reports whether the address of a DNS server may be unreachable for the host itself.
func (b brokenPaths) hasBridgeFault() bool {
	return slices.ContainsFunc(b, func(path linkPath) bool { return path.bridgeFault() != "" })
}
