package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Terminal returns standard input if it is a terminal, or nil.
func Terminal(cmd *cobra.Command) *os.File {
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		return in
	}
	return nil
}

// IsPrivateTerminal reports whether output goes to a terminal outside CI, whose logs others may read.
func IsPrivateTerminal(w io.Writer) bool {
	file, isFile := w.(*os.File)
	return isFile && term.IsTerminal(int(file.Fd())) && os.Getenv("CI") == ""
}

// YesFlag adds --yes, which skips confirmations.
func YesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "don't ask for confirmation")
}

// Confirm asks before a change that can't be undone. It returns an error if the answer isn't yes, or if there is no
// terminal to ask on and yes (--yes) isn't set.
func Confirm(cmd *cobra.Command, yes bool, question string) error {
	if !yes && Terminal(cmd) == nil {
		return Exit(2, "orch: "+question+" There is no terminal to ask on: confirm with --yes")
	}
	return ConfirmInteractive(cmd, yes, func() (string, error) { return question, nil })
}

// ConfirmInteractive asks for confirmation on a terminal only; scripts proceed without. It calls ask for the question
// and proceeds if that is empty.
func ConfirmInteractive(cmd *cobra.Command, yes bool, ask func() (question string, err error)) error {
	in := Terminal(cmd)
	if yes || in == nil {
		return nil
	}
	question, err := ask()
	if err != nil || question == "" {
		return err
	}
	fmt.Fprint(cmd.ErrOrStderr(), withPlace(question, Place(cmd))+" [y/N] ")
	answer := ""
	_, _ = fmt.Fscanln(in, &answer) // an empty line means no
	if answer != "y" && answer != "yes" {
		return Exit(1, "Nothing was changed.")
	}
	return nil
}

// withPlace names the cluster in the last line of a question, which is the one that people read before they answer.
func withPlace(question, place string) string {
	if place == "" {
		return question
	}
	last := strings.LastIndexByte(question, '\n') + 1
	return question[:last] + "On " + place + ": " + question[last:]
}
