package dns

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"
)

// SilentResolvers returns the host's resolvers if all of them have stopped answering, or else nil.
//
// It only sends a query after a task's lookup has failed. That may be the fault of a single domain, so it repeats the
// latest question that was answered. A host whose resolvers have never answered may have no use for them.
func (s *Server) SilentResolvers(ctx context.Context) []string {
	return s.upstream.silentServers(ctx, s.Resolvers)
}

func (u *upstream) silentServers(ctx context.Context, file string) []string {
	u.mu.Lock()
	question := u.lastAnswered
	isSuspect := u.isSuspect
	u.mu.Unlock()
	if !isSuspect || question.Name == "" {
		return nil
	}
	servers := u.serversInOrder(file)
	if u.isAnswered(ctx, question, servers) {
		u.noteAnswer(question)
		return nil
	}
	return servers
}

// isAnswered asks all servers at once, so that a dead one doesn't use up the time of the others.
func (u *upstream) isAnswered(ctx context.Context, question dns.Question, servers []string) bool {
	ask := u.exchange
	if ask == nil {
		ask = exchange
	}
	query := new(dns.Msg).SetQuestion(question.Name, question.Qtype)
	var isAnswered atomic.Bool
	var work sync.WaitGroup
	for _, server := range servers {
		work.Go(func() {
			// A local stub such as systemd-resolved responds with a failure if its own servers are dead.
			if a := ask(ctx, query, server); a != nil && a.Rcode != dns.RcodeServerFailure {
				isAnswered.Store(true)
			}
		})
	}
	work.Wait()
	return isAnswered.Load()
}

func (u *upstream) noteAnswer(question dns.Question) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.lastAnswered = question
	u.isSuspect = false
}

func (u *upstream) noteFailure() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.isSuspect = true
}
