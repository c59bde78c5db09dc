// Package confine decides what an operator who is limited to stacks may deploy. It lists the parts of a specification
// that reach a host, another stack or an outside address, each with the grant that allows it, and checks the limits of
// an Allowance. All functions are pure.
//
// Such a part is called a reach (api.Reach). A grant is a permission from an admin, such as "bind:/srv/shop". An
// allowance has the grants and limits of one holder, which is an operator, a login role or a trust rule for CI jobs.
package confine

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"orch/internal/spelling"
)

// Kind is a kind of grant. A grant is its Name, or "Name:VALUE" if it has a Value.
type Kind struct {
	Name  string
	Value string // how help texts show the value, such as PATH; empty: it has none
	Doc   string // what it allows

	parse  func(value string) (string, error) // validates and normalizes; nil: any text
	covers func(granted, needed string) bool  // nil: only the same value
}

// Usage returns how a grant of this kind is written, such as "bind:PATH".
func (k Kind) Usage() string { return join(k.Name, k.Value) }

// LinkLocal is a grant that no specification shows a need for. Nodes enforce it.
const LinkLocal = "link-local"

// Kinds lists all kinds of grants, for help texts. It must not be modified.
var Kinds = []Kind{
	{"bind", "PATH", "mount this path of a node; with /* at its end, each one directly in it", parsePath, coversBind},
	{"bind-ro", "PATH", "mount this path of a node, or one below it, read-only", parsePath, coversPath},
	{"volume", "NAME", "use or take over a Docker volume that isn't the stack's", nil, coversName},
	{"volume-driver", "NAME", "create volumes with this plugin", nil, nil},
	{"volume-option", "KEY[=VALUE]", "pass this option to a volume driver", nil, coversOption},
	{"secret", "NAME", "read a secret of the cluster", nil, coversName},
	{"network", "NAME", "join STACK/NETWORK, a Docker network, or host", nil, coversName},
	{"service", "STACK/SERVICE", "refer to a service of another stack", nil, coversName},
	{"alias", "NAME", "answer to this DNS name on a network that other stacks may join", nil, coversName},
	{"subnet", "CIDR", "give a network a subnet within this range", parseSubnet, coversSubnet},
	{"port", "PORT[-PORT][/udp]", "bind a port of a node, or publish a reserved one", parsePorts, coversPorts},
	{"dns", "ADDRESS", "have nodes forward DNS queries to this server", parseAddress, nil},
	{"url", "URL", "send probes, webhooks and forward_auth to this URL, or below it", parseURL, coversURL},
	{"registry", "HOST[:PORT]", "have nodes pull images from this registry", parseRegistry, nil},
	{LinkLocal, "", "connect to 169.254.0.0/16, where clouds hand out credentials", nil, nil},
	{"process", "", "run tasks as processes of a node", nil, nil},
	{"privileged", "", "run privileged containers", nil, nil},
	{"host-pid", "", "share a node's PID namespace", nil, nil},
	{"host-ipc", "", "share a node's IPC namespace", nil, nil},
	{"cap", "NAME", "add this Linux capability", parseCapability, coversCapability},
	{"device", "PATH", "use this device of a node, one below it, or this CDI device", parseDevice, coversPath},
	{"gpu", "", "use GPUs", nil, nil},
	{"security-opt", "OPTION", "set this security_opt", nil, nil},
	{"sysctl", "NAME", "set this kernel parameter", nil, coversName},
	{"ulimit", "NAME", "set this resource limit", nil, nil},
	{"log-driver", "NAME", "send output to this logging driver", nil, nil},
	{"log-option", "KEY[=VALUE]", "pass this option to a logging driver", nil, coversOption},
	{"label", "KEY", "set a label that other programs on a node may obey", nil, coversName},
}

func kindOf(name string) (Kind, bool) {
	i := slices.IndexFunc(Kinds, func(k Kind) bool { return k.Name == name })
	if i < 0 {
		return Kind{}, false
	}
	return Kinds[i], true
}

func join(kind, value string) string {
	if value == "" {
		return kind
	}
	return kind + ":" + value
}

// ParseGrant validates a grant and returns its normal form.
func ParseGrant(text string) (string, error) {
	name, value, hasValue := strings.Cut(text, ":")
	k, ok := kindOf(name)
	var err error
	switch {
	case !ok:
		err = unknownKind(name)
	case k.Value == "" && hasValue:
		err = fmt.Errorf("%s takes no value", name)
	case k.Value != "" && value == "":
		err = fmt.Errorf("write it as %s", k.Usage())
	case strings.ContainsFunc(value, unicode.IsControl):
		err = errors.New("it contains a control character")
	case k.parse != nil:
		value, err = k.parse(value)
	}
	if err != nil {
		return "", fmt.Errorf("invalid grant %q: %w", text, err)
	}
	return join(name, value), nil
}

func unknownKind(name string) error {
	var names []string
	for _, k := range Kinds {
		names = append(names, k.Name)
	}
	if near := spelling.Nearest(name, names); near != "" {
		return fmt.Errorf("there is no kind %q; did you mean %q?", name, near)
	}
	return fmt.Errorf("there is no kind %q; the kinds are %s", name, strings.Join(names, ", "))
}

// Allows reports whether one of grants covers needed, such as the grant of a Reach, or "url:" and a URL. What is
// invalid neither allows nor is allowed.
func Allows(grants []string, needed string) bool {
	if address, ok := strings.CutPrefix(needed, "url:"); ok {
		needed = URLGrant(address) // a request's URL may have a query or a user, which no grant has
	}
	needed, err := ParseGrant(needed)
	if err != nil {
		return false
	}
	kind, value, _ := strings.Cut(needed, ":")
	for _, text := range grants {
		grant, err := ParseGrant(text)
		if err != nil {
			continue
		}
		grantedKind, grantedValue, _ := strings.Cut(grant, ":")
		if !coversKind(grantedKind, kind) {
			continue
		}
		if grantedValue == value {
			return true
		}
		if grantedKind == "bind-ro" && isBelowWritable(grants, value) {
			continue // the path may be a link that leads out of the granted folder
		}
		if k, _ := kindOf(grantedKind); k.covers != nil && k.covers(grantedValue, value) {
			return true
		}
	}
	return false
}

// coversKind reports whether a grant of one kind can allow another: whoever may write to a path may also read it.
func coversKind(granted, needed string) bool {
	return granted == needed || (granted == "bind" && needed == "bind-ro")
}

// isBelowWritable reports whether grants allow writing to a folder above a path. A task could then put a link there,
// which Docker would follow when it mounts the path.
func isBelowWritable(grants []string, p string) bool {
	return slices.ContainsFunc(grants, func(grant string) bool {
		granted, isBind := strings.CutPrefix(grant, "bind:")
		if !isBind {
			return false
		}
		if folder, isPattern := strings.CutSuffix(granted, "/*"); isPattern {
			return coversPath(folder, path.Dir(p)) // the folder itself isn't writable, only its entries are
		}
		return coversPath(granted, p)
	})
}
