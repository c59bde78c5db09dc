package builtins

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// This file checks the form of texts that a host would refuse only long after
// the playbook was read.

// checked returns kind with an additional check of the text. Placeholders get example values first, so that "kafka-" +
// task.slot is checked as kafka-1. Errors of check are worded to follow the parameter's name.
func checked(kind Kind, check func(string) error) Kind {
	read := kind.read
	kind.read = func(v starlark.Value) (any, error) {
		x, err := read(v)
		if s, ok := x.(string); ok && err == nil {
			err = check(oneTask.Fill(s))
		}
		return x, err
	}
	return kind
}

// checkedKeys returns kind, a kind of dict, with an additional check of its keys.
func checkedKeys(kind Kind, check func(string) error) Kind {
	read := kind.read
	kind.read = func(v starlark.Value) (any, error) {
		x, err := read(v)
		all, _ := x.(map[string]string)
		if err != nil {
			return x, err
		}
		first := "" // of the invalid keys, so that the error is always the same
		for k := range all {
			if invalid := check(k); invalid != nil && (err == nil || k < first) {
				first, err = k, invalid
			}
		}
		return x, err
	}
	return kind
}

var (
	imageNameKind  = checked(textKind, checkImage)
	hostnameKind   = checked(textKind, checkHostname)
	userKind       = checked(scalarKind, checkUser)
	ownerKind      = checked(scalarKind, checkOwner)
	workdirKind    = checked(textKind, checkWorkdir)
	capabilityKind = checked(textKind, checkCapability)
	deviceKind     = checked(textKind, checkDevice)
	envKind        = checkedKeys(dict(envValueKind), checkEnv)
	targetKind     = checked(textKind, checkTarget)
	aliasKind      = checked(textKind, checkAlias)
	extraHostsKind = checkedKeys(dict(checked(textKind, checkAddress)), checkHostname)
	sysctlsKind    = checkedKeys(dict(scalarKind), checkSysctl)
	ulimitsKind    = checkedKeys(dict(ulimitKind), checkUlimit)
)

func checkImage(s string) error {
	if s == "" || isPlainImage(s) {
		return nil
	}
	if _, err := reference.ParseNormalizedNamed(s); err != nil {
		why := strings.TrimPrefix(err.Error(), "invalid reference format: ")
		return hinted{fmt.Sprintf(": %.80q is not an image name: %s", s, why),
			`write it as in "nginx:1.31" or "registry.example.com/team/web@sha256:..."`}
	}
	return nil
}

// isPlainImage reports whether s has the form of most image names. A full parse
// takes ten times as long as everything else in a call of service().
// It may reject a valid name, which then gets the full parse, but must never accept an invalid one.
func isPlainImage(s string) bool {
	const maxPlainImage = 100 // below Docker's limits for both names and tags
	if len(s) > maxPlainImage {
		return false
	}
	name, tag, hasTag := strings.Cut(s, ":")
	return isPlainRepository(name) && (!hasTag || isPlainTag(tag))
}

// isPlainRepository reports whether name consists of lowercase words with single separators between them.
func isPlainRepository(name string) bool {
	const imageIDLength = 64 // Docker refuses a name that looks like an image's ID
	inWord := false
	for i := range len(name) {
		b := name[i]
		isSeparator := b == '/' || b == '.' || b == '-'
		switch {
		case isLowerOrDigit(b):
			inWord = true
		case inWord && isSeparator:
			inWord = false
		default:
			return false
		}
	}
	return inWord && len(name) < imageIDLength
}

func isPlainTag(tag string) bool {
	if tag == "" || !isLowerOrDigit(tag[0]) {
		return false
	}
	for i := range len(tag) {
		if b := tag[i]; !isLowerOrDigit(b) && b != '.' && b != '-' {
			return false
		}
	}
	return true
}

func isLowerOrDigit(b byte) bool {
	isLower := 'a' <= b && b <= 'z'
	isDigit := '0' <= b && b <= '9'
	return isLower || isDigit
}

var hostname = lazyregexp.New(`^[a-zA-Z0-9]([a-zA-Z0-9_.-]*[a-zA-Z0-9])?$`)

// maxHostname is Linux's limit.
const maxHostname = 64

func checkHostname(s string) error {
	if strings.Contains(s, "{{") {
		return nil // checkTemplates has a better message for a template in a task's hostname
	}
	if s == "" || (hostname.MatchString(s) && len(s) <= maxHostname) {
		return nil
	}
	return hinted{fmt.Sprintf(" %q: use 1 to %d of letters, digits, '-' and '.', with a letter or digit at both ends",
		s, maxHostname), ""}
}

var alias = lazyregexp.New(`^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?$`)

func checkAlias(s string) error {
	if alias.MatchString(s) {
		return nil
	}
	return hinted{fmt.Sprintf(" %q: use lower case letters, digits, '-', '_' and '.'", s), ""}
}

// hostGateway is what Docker replaces by the node's own address.
const hostGateway = "host-gateway"

func checkAddress(s string) error {
	if _, err := netip.ParseAddr(s); err == nil || s == hostGateway {
		return nil
	}
	return hinted{fmt.Sprintf(` has %q: write an IP address, or %q for the node itself`, s, hostGateway), ""}
}

func checkResolver(s string) error {
	if _, err := netip.ParseAddr(s); err != nil {
		return hinted{fmt.Sprintf(" %q: write an IP address, without a port", s), ""}
	}
	return nil
}

func checkDomain(s string) error {
	if s == "." || alias.MatchString(strings.ToLower(strings.TrimSuffix(s, "."))) {
		return nil
	}
	return hinted{fmt.Sprintf(` %q: write a domain, such as "corp.example.com"`, s), ""}
}

var user = lazyregexp.New(`^[^\s:]*(:[^\s:]*)?$`)

func checkUser(s string) error {
	if user.MatchString(s) {
		return nil
	}
	return hinted{fmt.Sprintf(` must be USER or USER:GROUP, such as "1000:1000", not %q`, s), ""}
}

// user returns the parameter of that name. Docker reads an empty user before a colon as root, and an empty group as the
// user's own, so "${UID}:${GID}" works in a Compose file without those variables.
func (c *call) user() string {
	name, group, hasColon := strings.Cut(c.str("user"), ":")
	if !hasColon {
		return name
	}
	return strings.TrimSuffix(cmp.Or(name, "0")+":"+group, ":")
}

func checkOwner(s string) error {
	if _, _, err := api.Owner(s); s == "" || err == nil {
		return nil
	}
	const text = ` must be numbers, UID or UID:GID such as "70:70", not %q: names differ between images`
	return hinted{fmt.Sprintf(text, s), ""}
}

func checkWorkdir(s string) error {
	if s == "" || path.IsAbs(s) {
		return nil
	}
	return hinted{fmt.Sprintf(" must be an absolute path, not %q", s), ""}
}

// capabilities of Linux, without CAP_.
var capabilities = strings.Fields(`ALL AUDIT_CONTROL AUDIT_READ AUDIT_WRITE BLOCK_SUSPEND BPF CHECKPOINT_RESTORE CHOWN
	DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK IPC_OWNER KILL LEASE LINUX_IMMUTABLE MAC_ADMIN MAC_OVERRIDE
	MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW PERFMON
	SETFCAP SETGID SETPCAP SETUID SYSLOG SYS_ADMIN SYS_BOOT
	SYS_CHROOT SYS_MODULE SYS_NICE SYS_PACCT SYS_PTRACE SYS_RAWIO SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG WAKE_ALARM`)

func checkCapability(s string) error {
	name := strings.TrimPrefix(strings.ToUpper(s), "CAP_")
	if slices.Contains(capabilities, name) {
		return nil
	}
	return hinted{fmt.Sprintf(": Linux has no capability %q", s), Suggest(name, capabilities)}
}

func checkDevice(s string) error {
	if strings.HasPrefix(s, "/") || api.IsCDIDevice(s) {
		return nil
	}
	const examples = `"/dev/dri", "/dev/a:/dev/b:rw" or "nvidia.com/gpu=all"`
	return hinted{fmt.Sprintf(` must be such as %s, not %q`, examples, s), ""}
}

func checkEnv(name string) error {
	if name != "" && !strings.Contains(name, "=") {
		return nil
	}
	return hinted{fmt.Sprintf(" has the name %q: a variable's name can't be empty or contain =", name), ""}
}

var sysctl = lazyregexp.New(`^[a-zA-Z0-9_-]+([./][a-zA-Z0-9_*-]+)+$`)

func checkSysctl(name string) error {
	if sysctl.MatchString(name) {
		return nil
	}
	return hinted{fmt.Sprintf(` has the name %q: write it as in "net.core.somaxconn"`, name), ""}
}

// ulimitNames are the limits that Docker supports.
var ulimitNames = strings.Fields(
	`core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack`)

func checkUlimit(name string) error {
	if slices.Contains(ulimitNames, name) {
		return nil
	}
	return hinted{fmt.Sprintf(": there is no limit %q", name), Suggest(name, ulimitNames)}
}

// checkTarget checks the path in a task where something is mounted.
func checkTarget(s string) error {
	switch clean := path.Clean(s); {
	case !path.IsAbs(s):
		return hinted{fmt.Sprintf(" must be an absolute path in the task, not %q", s), ""}
	case clean == "/":
		return hinted{fmt.Sprintf(" is %q: nothing can be mounted over the whole file system", s), ""}
	case clean != strings.TrimSuffix(s, "/"):
		return hinted{fmt.Sprintf(" %q leads through other folders: write %q", s, clean), ""}
	}
	return nil
}
