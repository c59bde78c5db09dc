package firewall

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
)

// match says whether a condition holds for a packet. Several conditions match as well as the worst of them.
type match int

const (
	differs  match = iota
	mayMatch       // orch can't tell
	matches
)

func matchIf(holds bool) match {
	if holds {
		return matches
	}
	return differs
}

// evaluation is what one rule of iptables means for a packet.
type evaluation struct {
	match            match
	target           string
	leavesChain      bool // a packet that matches skips the rest of the chain
	isForDestination bool
}

// ruleComment matches a comment, which may contain anything that looks like an option.
var ruleComment = lazyregexp.New(`--comment ("(\\.|[^"\\])*"|\S+)`)

// evaluate compares a packet with a rule such as "-A FORWARD -i orb1 ! -o orb1 -j ACCEPT".
func evaluate(rule string, p Packet) evaluation {
	e := evaluation{match: matches}
	words := strings.Fields(ruleComment.ReplaceAllString(rule, ""))
	for i := 2; i < len(words); i++ {
		option := words[i]
		if !strings.HasPrefix(option, "-") {
			continue // a value or a negation, which is read with its option
		}
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		if option == "-j" || option == "-g" {
			e.target = value
			e.leavesChain = option == "-g" || value == "RETURN"
			break // the remaining options belong to the target
		}
		m := condition(option, value, p)
		if words[i-1] == "!" {
			m = matches - m
		} else if option == "-d" {
			e.isForDestination = true
		}
		e.match = min(e.match, m)
	}
	return e
}

func condition(option, value string, p Packet) match {
	switch option {
	case "-m":
		return matches // it only loads the options that follow
	case "-i":
		return matchDevice(value, p.In)
	case "-o":
		return matchDevice(value, p.Out)
	case "-s":
		return matchAddress(value, p.From)
	case "-d":
		return matchAddress(value, p.To)
	case "-p":
		if p.IsUDP {
			return matchIf(value == "udp")
		}
		return matchIf(value == "tcp")
	case "--dport", "--dports":
		return matchPort(value, p.Port)
	case "--dst-type":
		if p.IsForHost {
			return matchIf(slices.Contains(strings.Split(value, ","), "LOCAL"))
		}
	case "--ctstate", "--state":
		return matchIf(slices.Contains(strings.Split(value, ","), "NEW"))
	}
	return mayMatch
}

func matchDevice(pattern, device string) match {
	if device == "" {
		return mayMatch
	}
	if prefix, isWildcard := strings.CutSuffix(pattern, "+"); isWildcard {
		return matchIf(strings.HasPrefix(device, prefix))
	}
	return matchIf(pattern == device)
}

// matchPort compares a port with a list such as "80,8000:8100".
func matchPort(list string, port uint32) match {
	if port == 0 {
		return mayMatch
	}
	for item := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(item, ":")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if firstErr != nil || lastErr != nil {
			return mayMatch
		}
		if first <= int(port) && int(port) <= last {
			return matches
		}
	}
	return differs
}

func matchAddress(subnet string, address netip.Addr) match {
	prefix, err := netip.ParsePrefix(subnet)
	if err != nil || !address.IsValid() {
		return mayMatch
	}
	return matchIf(prefix.Contains(address))
}
