package dataplane

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"orch/engine/api"
)

// These begin the advice for a failure whose cause orch has no evidence for.
const (
	unknownCause  = "the cause is unknown: "
	maybeFirewall = "the cause is unknown, but may be a firewall: "
)

// silence is a check that got no response. Its advice applies unless the circumstances explain it.
type silence struct {
	seen   string // what was observed
	advice string // what to look at, or what firewalls must allow
}

func (s silence) Error() string { return s.seen + ": " + s.advice }

// partialLoss is a failed check in which only some packets arrived, such as the small ones. Its advice applies unless
// the path was coming up or going down between the probes.
type partialLoss struct{ seen, advice string }

func (l partialLoss) Error() string { return l.seen + ": " + l.advice }

// isMissingReply reports whether a check has failed because some or all of its packets got no reply in time.
func isMissingReply(err error) bool {
	_, isSilence := errors.AsType[silence](err)
	_, isPartial := errors.AsType[partialLoss](err)
	return isSilence || isPartial
}

// relaySilence returns the failure to connect to a relay, for a reason that the proxy process has reported.
func relaySilence(why, relay string) silence {
	allow := "allow TCP to " + relay + " in the firewalls between them"
	if strings.HasSuffix(why, syscall.ECONNREFUSED.Error()) { // mostly, nothing listens
		return silence{why, "check that orch runs there; if it does, " + allow}
	}
	return silence{why, maybeFirewall + allow}
}

var errNoDescriptors = errors.New("the process orch-proxy has no file descriptors left, so it accepts no " +
	"connections for published ports or names: on this node, compare `ls /proc/PID/fd | wc -l` with " +
	"`prlimit -p PID -n`, and raise the limit with `prlimit -p PID --nofile=NUMBER`; `pgrep -f orch-proxy` prints " +
	"its PID")

// namesFailure returns why the DNS server doesn't answer, or nil. why is what the proxy process has reported, or "".
func namesFailure(why string) error {
	switch {
	case why == "":
		return nil
	case strings.HasSuffix(why, syscall.EMFILE.Error()):
		return errNoDescriptors
	}
	return silence{why, unknownCause + "see whether another program has the port with " +
		"`ss -lnup`, and look for rules that block it in `nft list ruleset` and `iptables-save`"}
}

// circumstances are what a node knows about itself and a peer that may explain a silence.
type circumstances struct {
	self             Address
	peer             *api.EndpointNode // nil: the check has none
	refused          bool              // the peer's relay port answers, but the two don't accept each other
	disruption       string            // of this node, see Plane.Disrupted
	connecting       bool              // the mesh has only just got the peer
	isDelayed        bool              // the round trip to the peer is long
	lacksDescriptors bool              // the check needs this node's proxy process, which has none left
}

// transient returns a cause of failures that passes by itself, or "".
func (c circumstances) transient() string {
	const advice = ", and its networks may still be recovering: check again in a minute"
	switch {
	case c.peer.GetDisruption() != "":
		return c.peer.Disruption + " on " + c.peer.Name + advice
	case c.disruption != "":
		return c.disruption + " on this node" + advice
	case c.connecting:
		return "the mesh between the two nodes is still being set up: check again in a minute"
	}
	return ""
}

// explain returns the text of a failed check.
func (c circumstances) explain(err error) string {
	const delayed = "replies may only be late: first fix what the check `" + api.CheckDelay + "` has found"
	if l, isPartial := errors.AsType[partialLoss](err); isPartial {
		if c.isDelayed {
			return l.seen + ": " + delayed
		}
		if c.transient() != "" {
			return l.seen + ": " + c.transient()
		}
	}
	s, isSilence := errors.AsType[silence](err)
	if !isSilence {
		return err.Error()
	}
	peer := c.peer
	advertisesForeignAddress := len(peer.GetOwnAddresses()) > 0 && peer.Behind == ""
	// The most certain cause comes first. Firewalls are only suspected if no case applies.
	switch {
	case c.refused:
		return s.seen + ": the two nodes don't accept each other, as one was removed or its address is reused: " +
			"compare `orch node ls -o wide` with the hosts; a removed one needs `orch cluster leave --force`"
	case c.self.Lost && peer != nil:
		return fmt.Sprintf("%s: this node's host no longer has the address %s: run `orch cluster advertise` there",
			s.seen, c.self.Host)
	case c.lacksDescriptors:
		return strings.TrimSuffix(err.Error(), s.advice) + "first fix what the check `" + api.CheckNames + "` has found"
	case c.isDelayed:
		return s.seen + ": " + delayed
	case c.transient() != "" && !peer.GetSuspect():
		return strings.TrimSuffix(err.Error(), s.advice) + c.transient() // err may wrap s
	case advertisesForeignAddress:
		return fmt.Sprintf("%s: it advertises %s, but its host has %s: if the address has changed, run "+
			"`orch cluster advertise` there; if a router forwards it, %s",
			s.seen, peer.Address, strings.Join(peer.OwnAddresses, ", "), strings.TrimPrefix(s.advice, maybeFirewall))
	case peer.GetSuspect():
		return s.seen + ": its heartbeats don't arrive either: check that its host is up, that orch runs there, " +
			"and the network in between"
	}
	return err.Error()
}
