package compose

import (
	"bytes"
	"fmt"

	"orch/internal/lazyregexp"
)

// foreignByte matches how quote writes a byte that isn't UTF-8, in a line that isn't a comment.
var foreignByte = lazyregexp.New(`^\s*` +
	`(?:[^#\s].*[^\\]|[^#\s\\])?` + // any text that neither starts with # nor ends with a backslash
	`(?:\\\\)*` + // escaped backslashes, so that the next one starts an escape
	`\\x([89a-f][0-9a-f])`) // a byte outside ASCII

// foreignBytes returns a problem for each value that a playbook can't hold, because it comes from a file of variables
// that isn't UTF-8. Such a file is not refused as a whole: its comments, secrets and unused variables do no harm.
func (p *Playbook) foreignBytes() (all []Note) {
	if !bytes.Contains(p.Text, []byte(`\x`)) {
		return nil
	}
	for i, line := range bytes.Split(p.Text, []byte("\n")) {
		if m := foreignByte.FindSubmatch(line); m != nil && i < len(p.Lines) {
			all = append(all, Note{Place: p.Lines[i], Text: fmt.Sprintf("a variable has the byte 0x%s, which is not "+
				"UTF-8: save the file that sets it (.env, or one under env_file) as UTF-8", bytes.ToUpper(m[1]))})
		}
	}
	return all
}
