package firewall

import (
	"context"
	"strings"
)

// listing is the rules that one backend of iptables has in a table.
type listing struct {
	program, revision string
	chains            map[string][]string // their rules, as `iptables -S` prints them
	dropsByDefault    map[string]bool     // by built-in chain
}

// listingKey identifies a table of a backend.
type listingKey struct{ backend, table string }

// list returns a table of each backend that has it. It only runs iptables if the rules have changed.
func (a *Admission) list(ctx context.Context, table string) (all []listing) {
	for _, b := range backends {
		revision, _ := b.revision(table)
		if revision == "" {
			continue // it isn't in use, and listing its rules would create its table
		}
		key := listingKey{b.program, table}
		cached, _ := a.listings.Load(key)
		current, _ := cached.(listing)
		if current.revision != revision {
			current = b.list(ctx, table)
			current.revision = revision
			if ctx.Err() == nil { // only a failure that was caused by the deadline is worth another try
				a.listings.Store(key, current)
			}
		}
		all = append(all, current)
	}
	return all
}

func (b backend) list(ctx context.Context, table string) listing {
	program := b.find(ctx)
	if program == "" {
		return listing{}
	}
	listed, _ := run(ctx, "", program, "--wait", "-t", table, "-S") // rules that can't be read explain nothing
	l := parseListing(listed)
	l.program = program
	return l
}

// parseListing reads the output of `iptables -S`.
func parseListing(listed string) listing {
	l := listing{chains: map[string][]string{}, dropsByDefault: map[string]bool{}}
	for line := range strings.SplitSeq(listed, "\n") {
		command, rest, _ := strings.Cut(line, " ")
		chain, rest, _ := strings.Cut(rest, " ")
		switch command {
		case "-A":
			l.chains[chain] = append(l.chains[chain], line)
		case "-P":
			l.dropsByDefault[chain] = rest == "DROP"
		}
	}
	return l
}
