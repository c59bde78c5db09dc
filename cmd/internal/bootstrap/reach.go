package bootstrap

import (
	"bufio"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/sshexec"
)

// Results of a try to reach an endpoint; others are errors in words.
const (
	pathOK      = "ok"
	pathRefused = "refused"
	pathUnknown = "unknown" // it could not be tried
)

// isBlocked reports whether a result in Facts.Paths shows that something is in the way. pathRefused doesn't, because
// it is only recorded if nothing was known to listen.
func isBlocked(result string) bool {
	return !slices.Contains([]string{"", pathOK, pathUnknown, pathRefused}, result)
}

// reach tries from each host to reach endpoints of others, and sets Facts.Paths.
// Where orch isn't installed, something listens on its ports meanwhile. Where it
// runs, the result for UDP is unknown.
func reach(ctx context.Context, all []*HostState, o *Options) {
	if len(all) < 2 {
		return
	}
	listening := map[string]bool{} // by endpoint
	var mu sync.Mutex
	var ends []func()
	each(ctx, o.Parallel, all, func(s *HostState) {
		if s.Facts == nil || s.address() == "" {
			return
		}
		endpoints := s.endpoints(o)
		end, open := listen(ctx, s.shell, s.address(), endpoints)
		mu.Lock()
		defer mu.Unlock()
		ends = append(ends, end)
		for _, e := range endpoints {
			listening[e.String()] = slices.Contains(open, e.listener())
		}
	})
	each(ctx, o.Parallel, all, func(s *HostState) {
		if s.Facts != nil {
			s.Facts.Paths = s.tryEndpoints(ctx, endpointsFrom(s, all, o), listening)
		}
	})
	for _, end := range ends {
		end()
	}
}

// tryEndpoints connects from a host to endpoints, and returns its Facts.Paths. listening says at which of them reach
// has started a listener.
func (s *HostState) tryEndpoints(
	ctx context.Context, endpoints []endpoint, listening map[string]bool,
) map[string]string {
	paths := map[string]string{}
	argsOf := func(e endpoint) []string { return []string{e.protocol, e.host.address(), strconv.Itoa(e.port)} }
	var args []string
	for _, e := range endpoints {
		args = append(args, argsOf(e)...)
	}
	out, err := s.shell.Output(ctx, connectScript, nil, args...)
	if err != nil {
		return paths
	}
	for _, e := range endpoints {
		// The script prints a line for each endpoint, with its arguments and then the result.
		_, rest, _ := strings.Cut("\n"+out, "\n"+strings.Join(argsOf(e), " ")+" ")
		result, _, _ := strings.Cut(rest, "\n")
		switch {
		case e.protocol == udp && !listening[e.String()]: // only our listener replies to the test packet
			result = pathUnknown
		case result == pathRefused && listening[e.String()]: // a firewall has rejected it
			result = "refused, though something listened"
		}
		paths[e.String()] = result
	}
	return paths
}

// listenTimeout bounds how long listeners stay: of many hosts, only some are
// tried at a time.
const listenTimeout = 10 * time.Minute

// listen starts listeners on a host and returns those whose port was free. end
// ends them.
func listen(ctx context.Context, s *sshexec.Shell, address string, on []endpoint) (end func(), open []string) {
	args := []string{address}
	for _, e := range on {
		args = append(args, e.listener())
	}
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	// The script prints each port that it has opened, then "ready", and listens until its input is closed.
	stdin, hold := io.Pipe()
	out, stdout := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.RunScript(ctx, listenScript, stdin, stdout, args...)
		stdout.Close()
	}()
	lines := bufio.NewScanner(out)
	for lines.Scan() && lines.Text() != "ready" {
		open = append(open, lines.Text())
	}
	return func() {
		hold.Close()
		go io.Copy(io.Discard, out) // ends when stdout is closed
		<-done
		stdin.Close()
		cancel()
	}, open
}

// each calls do for all, n at a time, and returns when the last call has. Once ctx has ended, it skips the rest.
func each[T any](ctx context.Context, n int, all []T, do func(T)) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, n)
	for _, one := range all {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if ctx.Err() == nil {
				do(one)
			}
		})
	}
	wg.Wait()
}
