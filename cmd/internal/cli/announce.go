package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
)

// placeKey is the key of a command's place in its context.
type placeKey struct{}

// Announce prints the line that names the cluster of a command. It goes to standard error, because scripts read
// standard output, and --quiet omits it. place is a short name of the cluster for Place.
func Announce(cmd *cobra.Command, line, place string) {
	cmd.SetContext(context.WithValue(cmd.Context(), placeKey{}, place))
	if quiet := cmd.Flags().Lookup("quiet"); quiet == nil || quiet.Value.String() != "true" {
		fmt.Fprintln(cmd.ErrOrStderr(), line)
	}
}

// Place returns the cluster that a command has announced, in words that can follow "on", or "".
func Place(cmd *cobra.Command) string {
	if cmd.Context() == nil {
		return ""
	}
	place, _ := cmd.Context().Value(placeKey{}).(string)
	return place
}
