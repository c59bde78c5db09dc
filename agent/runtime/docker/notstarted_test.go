package docker

import (
	"strings"
	"testing"
)

func TestCommandsThatCannotStart(t *testing.T) {
	const failed = "OCI runtime exec failed: exec failed: unable to start container process: "
	for _, c := range []struct {
		reason, want string
		code         int
	}{
		{failed + `exec: "sh": executable file not found in $PATH: unknown` + "\r\n", "the image has no sh", 127},
		{failed + `exec: "sh": stat /bin/sh: no such file or directory: unknown`, "the image has no sh", 127},
		{failed + `exec: "sh": permission denied: unknown`, `exec: "sh": permission denied`, 126},
		{"OCI runtime exec failed: something new", "something new", 126},
	} {
		if code, err := notStarted("sh", c.reason); code != c.code || err.Error() != c.want {
			t.Errorf("%s\ngives %d, %v", c.reason, code, err)
		}
	}
}

// Only the first output can be Docker's, and whether it is, is known at the end.
func TestOutputThatLooksLikeDockers(t *testing.T) {
	for _, all := range [][]string{
		{startFailed + "x"}, {startFailed, "x"}, {"x", startFailed}, {"x", startFailed, "y"},
		{startFailed, startFailed},
	} {
		var got strings.Builder
		o := &startOutput{to: &got}
		for _, text := range all {
			if _, err := o.Write([]byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		if err := o.release(); err != nil || got.String() != strings.Join(all, "") {
			t.Errorf("%q became %q, %v", all, &got, err)
		}
	}
}
