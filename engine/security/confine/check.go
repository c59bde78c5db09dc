package confine

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"orch/engine/api"
)

// listedReaches is how many reaches a refusal describes.
const listedReaches = 20

// Refuse returns an error with a line for each reach that grants don't allow, and the command that allows it; or nil.
func Refuse(holder string, grants []string, reaches []*api.Reach) error {
	var lines []string
	for _, r := range reaches {
		if Allows(grants, r.Grant) {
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

// Describe returns a reach as a sentence, without its place.
func Describe(r *api.Reach) string {
	if r.Service == "" {
		return "the stack " + r.What
	}
	return fmt.Sprintf("service %q %s", r.Service, r.What)
}

func allowCommand(holder, grant string) string {
	return fmt.Sprintf("`orch operator allow %s %s`", shellWord(holder), shellWord(grant))
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellWord quotes a word for a shell. An admin pastes it, and it comes from a playbook that they don't trust.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Among returns the grants with which an operator's stacks may use one another.
func Among(stacks []string) (grants []string) {
	for _, name := range stacks {
		grants = append(grants, "network:"+name+"/*", "service:"+name+"/*")
	}
	return grants
}
