// Package systemd defines orch.service, the unit that starts orch at boot, and installs and controls it on this host.
// `orch bootstrap` installs the same unit on other hosts.
package systemd

import (
	_ "embed"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

const (
	// Name is the unit's name.
	Name = "orch.service"
	// Path is where the unit file is installed.
	Path = "/etc/systemd/system/" + Name
	// EnvironmentFile is the file in the data folder with the variables that the unit passes to orch.
	EnvironmentFile = "environment"
)

//go:embed orch.service
var template string

// Unit returns the unit file that runs a binary with a data folder. Both must pass CheckPath.
func Unit(binary, dir string) string {
	return strings.NewReplacer("@BIN@", binary, "@DIR@", dir).Replace(template)
}

// CheckPath returns an error if a path can't stand unquoted in a unit file or a shell script.
func CheckPath(name string) error {
	if !path.IsAbs(name) || path.Clean(name) != name || strings.ContainsAny(name, " \t\n%\"'\\$") {
		return fmt.Errorf("%q: want an absolute path without blanks, quotes or %%", name)
	}
	return nil
}

var execStart = lazyregexp.New(`(?m)^ExecStart=\S+ agent --dir (\S+)$`)

// dataDir returns the data folder of a unit file that orch has written, or "" for any other text.
func dataDir(unit string) string {
	if m := execStart.FindStringSubmatch(unit); m != nil && strings.HasPrefix(unit, "# Written by orch") {
		return m[1]
	}
	return ""
}

var daemonVariables = lazyregexp.New(
	`^(PATH|TZ|ZONEINFO|ORCH_LOG|DOCKER_\w+|SSL_CERT_(FILE|DIR)|(?i:(https?|all|no)_proxy))$`)

// environment returns the content of EnvironmentFile: the variables of environ that affect a daemon. The quoting is
// described at EnvironmentFile= in systemd.exec(5).
func environment(environ []string) string {
	values := map[string]string{}
	for _, entry := range environ {
		if name, value, _ := strings.Cut(entry, "="); daemonVariables.MatchString(name) {
			values[name] = value
		}
	}
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$", `\$`)
	var text strings.Builder
	text.WriteString("# The environment of " + Name + ". Run `systemctl restart orch` after a change.\n")
	for _, name := range slices.Sorted(maps.Keys(values)) {
		fmt.Fprintf(&text, "%s=\"%s\"\n", name, escape.Replace(values[name]))
	}
	return text.String()
}
