package agent

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"orch/agent/symptom"
	"orch/agent/task"
	"orch/engine/api"
)

const (
	// recheckInterval is how often the ports of a task are checked while they are open.
	recheckInterval = 15 * time.Second
	// connectTimeout is how long a task of this node has to accept a connection, or to refuse it.
	connectTimeout = time.Second
	// maxListening is how many of the addresses that a task listens on are reported.
	maxListening = 5
	// portTimesOut is the text of the symptom of a port that neither accepts nor refuses. One that refuses has no text.
	portTimesOut = "connections to it time out"
)

// checkPorts returns a symptom for each served port that accepts no connections. It skips the tasks whose ports were
// all open recently, and updates openAt.
func (a *Agent) checkPorts(
	ctx context.Context, processes map[string][]task.Processes, openAt map[string]time.Time, now time.Time,
) (symptoms []*api.Symptom) {
	maps.DeleteFunc(openAt, func(_ string, at time.Time) bool { return now.Sub(at) >= recheckInterval })
	var work sync.WaitGroup // timeouts must not add up, because the node's other symptoms wait for them
	var mu sync.Mutex
	for id, ports := range a.plane.ServedPorts() {
		parts := processes[id]
		if _, wasOpen := openAt[id]; wasOpen || len(parts) == 0 {
			continue
		}
		suspects := a.withoutListener(ports, parts[0]) // a task and its sidecars share one network namespace
		openAt[id] = now
		work.Go(func() {
			closed := a.closedPorts(ctx, suspects, parts)
			mu.Lock()
			defer mu.Unlock()
			symptoms = append(symptoms, closed...)
		})
	}
	work.Wait()
	for _, s := range symptoms {
		delete(openAt, s.Task)
	}
	return symptoms
}

// withoutListener returns the ports for which the kernel lists no socket. Only these are worth a connection: programs
// log those that send nothing, and MySQL blocks their host after a hundred.
func (a *Agent) withoutListener(ports []*api.Target, p task.Processes) []*api.Target {
	listeners := slices.Collect(maps.Values(a.usage.Listeners(p)))
	return slices.DeleteFunc(ports, func(t *api.Target) bool {
		return slices.ContainsFunc(listeners, func(at netip.AddrPort) bool {
			isOnAllAddresses := uint32(at.Port()) == t.Port && at.Addr().IsUnspecified()
			return isOnAllAddresses || at.String() == t.Address
		})
	})
}

// closedPorts connects to ports of one task, and returns a symptom for each that refuses, up to the first that times
// out.
func (a *Agent) closedPorts(ctx context.Context, ports []*api.Target, parts []task.Processes) (all []*api.Symptom) {
	for _, t := range ports {
		conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", t.Address)
		if err == nil {
			conn.Close()
		}
		var netErr net.Error
		hasTimedOut := errors.As(err, &netErr) && netErr.Timeout() && ctx.Err() == nil
		if !hasTimedOut && !errors.Is(err, syscall.ECONNREFUSED) {
			continue
		}
		listening, isKnown := a.usage.Listening(parts)
		if !isKnown { // it has just ended
			return nil
		}
		s := symptom.OfTask(api.SymptomNotListening, t.TaskId)
		for _, at := range listening[:min(len(listening), maxListening)] {
			s.Listening = append(s.Listening, at.String())
		}
		s.Port = t.Port
		all = append(all, s)
		if hasTimedOut {
			s.Text = portTimesOut
			break // each further port could take as long
		}
	}
	return all
}
