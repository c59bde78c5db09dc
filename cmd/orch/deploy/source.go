package deploy

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/build"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
)

func messageFlag(cmd *cobra.Command, message *string) {
	cmd.Flags().StringVarP(message, "message", "m", "", "`text` to record with the release, beside its Git commit")
}

// sourceOf returns where the playbook at path has come from.
func sourceOf(cmd *cobra.Command, path string, r *language.Evaluated) *api.Source {
	source := build.Commits(cmd.Context(), cmd.ErrOrStderr(), path, r.Bundle, r.Spec)
	if source.Commit != "" {
		source.Untracked = untrackedFiles(cmd, r)
	}
	return source
}

// withMessage sets the message of a source to the value of --message, if there is one. It returns nil if the source
// says nothing.
func withMessage(s *api.Source, message string) *api.Source {
	s = cmp.Or(s, &api.Source{})
	s.Message = cmp.Or(spec.SourceLine(message), s.Message)
	if proto.Size(s) == 0 {
		return nil
	}
	return s
}

// noteUnrecorded says why the cluster hasn't recorded the source that was sent.
func noteUnrecorded(log io.Writer, sent *api.Source, a *api.ApplyResponse) {
	switch {
	case !a.Changed && sent.GetMessage() != "":
		fmt.Fprintln(log, "Note: the message is not recorded, because there is no new release.")
	case a.Changed && sent != nil && a.Source == nil:
		fmt.Fprintln(log, "Note: commits and messages are not recorded until all engines are upgraded; "+
			"see `orch help upgrade`.")
	}
}
