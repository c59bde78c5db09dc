package shellwords

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestSplit(t *testing.T) {
	for line, want := range map[string][]string{
		"":                         nil,
		" a  b\t":                  {"a", "b"},
		`a='b c' d"e f"g`:          {"a=b c", "de fg"},
		`a\ b '\' "\"" ''`:         {"a b", `\`, `"`, ""},
		"a#b #c d":                 {"a#b"},
		"ä 'ö ü' # whatever it is": {"ä", "ö ü"},
	} {
		words, end, err := Split(line)
		if err != nil || !slices.Equal(words, want) {
			t.Errorf("%q: %q, %v; want %q", line, words, err, want)
		}
		if comment := line[end:]; comment != "" && comment[0] != '#' {
			t.Errorf("%q: the comment is %q", line, comment)
		}
	}
	for _, line := range []string{"a 'b", `a "b`, `a \`} {
		if _, _, err := Split(line); err == nil {
			t.Errorf("%q has no error", line)
		}
	}
}

// A shell reads a quoted word as it was, and so does Split.
func TestQuote(t *testing.T) {
	for _, text := range []string{"", "plain", "it's $me", "a b", `\`, "`x` \"y\"", "a\nb", "-n", "*", "#"} {
		out, err := exec.Command("sh", "-c", "printf %s "+Quote(text)).Output()
		if err != nil || string(out) != text {
			t.Errorf("%q becomes %q in a shell: %v", text, out, err)
		}
		if words, _, err := Split(Quote(text)); err != nil || strings.Join(words, "|") != text {
			t.Errorf("%q becomes %q: %v", text, words, err)
		}
	}
}
