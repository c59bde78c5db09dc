package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// AcceptFlag adds --accept, which takes some of the names of the risks that the command can have.
func AcceptFlag(cmd *cobra.Command, accepted *[]string, risks ...string) {
	cmd.Flags().Var(&riskList{accepted, risks}, "accept", "go ahead despite these `risks`: "+strings.Join(risks, ", "))
}

// riskList is a pflag.Value.
type riskList struct {
	accepted *[]string
	known    []string
}

func (l *riskList) Set(names string) error {
	for name := range strings.SplitSeq(names, ",") {
		if !slices.Contains(l.known, name) {
			return fmt.Errorf("use %s", strings.Join(l.known, ", "))
		}
		*l.accepted = append(*l.accepted, name)
	}
	return nil
}

func (l *riskList) String() string { return strings.Join(*l.accepted, ",") }
func (l *riskList) Type() string   { return "strings" }
