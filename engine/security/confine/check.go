package confine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/shellwords"
)

// listedReaches is how many reaches a refusal describes.
const listedReaches = 20

// CheckReaches returns an error with a line for each reach that grants don't allow, and the command that allows it.
// It returns nil if all are allowed.
func CheckReaches(holder string, grants []string, reaches []*api.Reach) error {
	var lines []string
	for _, r := range reaches {
		if AllowsReach(grants, r) {
			continue
		}
		way := "no grant allows this"
		if r.Grant != "" {
			way = "an admin can allow it with " + allowCommand(holder, r.Grant)
		}
		line := fmt.Sprintf("%s: %s", Describe(r), way)
		if r.Origin != "" {
			line = r.Origin + ": " + line
		}
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
		if len(lines) == listedReaches {
			lines = append(lines, "there may be more: these are the first "+fmt.Sprint(listedReaches))
			break
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return errors.New(strings.Join(lines, "\n"))
}

// AllowsReach reports whether grants allow a reach. A read-only grant only lets nodes create the very path that an
// admin has named: below it, even an empty folder such as /etc/nologin can change what a node does.
func AllowsReach(grants []string, r *api.Reach) bool {
	if r.Creates { // a read-only mount whose path the node creates if it is missing
		return slices.Contains(grants, r.Grant) || Allows(grants, "bind:"+strings.TrimPrefix(r.Grant, "bind-ro:"))
	}
	return Allows(grants, r.Grant)
}

// Describe returns a reach as a sentence, without its place.
func Describe(r *api.Reach) string {
	if r.Service == "" {
		return "the stack " + r.What
	}
	return fmt.Sprintf("service %q %s", r.Service, r.What)
}

// allowCommand quotes its words, because an admin pastes them and they come from a playbook that isn't trusted.
func allowCommand(holder, grant string) string {
	return fmt.Sprintf("`orch operator allow %s %s`", shellwords.Quote(holder), shellwords.Quote(grant))
}

// MutualGrants returns the grants with which an operator's stacks may use one another.
func MutualGrants(stacks []string) (grants []string) {
	for _, name := range stacks {
		grants = append(grants, "network:"+name+"/*", "service:"+name+"/*")
	}
	return grants
}
