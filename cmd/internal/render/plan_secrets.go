package render

import (
	"fmt"
	"io"
	"strings"

	"orch/engine/api"
)

// secretLines says whose value each external secret of a stack has.
func secretLines(s *api.StackSpec, indent string) (lines []string) {
	for _, secret := range s.GetSecrets() {
		switch {
		case secret.Own:
			lines = append(lines, fmt.Sprintf("%s%s: the stack's own value (%s/%[2]s)", indent, secret.Name, s.Name))
		case secret.External && secret.Digest != "": // a plan without a cluster can't tell
			lines = append(lines, indent+secret.Name+": the cluster's value")
		}
	}
	return lines
}

func printSecrets(out io.Writer, s *api.StackSpec) {
	if lines := secretLines(s, "  "); len(lines) > 0 {
		fmt.Fprintf(out, "\nExternal secrets:\n%s\n", strings.Join(lines, "\n"))
	}
}
