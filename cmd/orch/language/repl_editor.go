package language

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	xterm "golang.org/x/term"

	"orch/cmd/internal/term"
	"orch/playbooks/eval"
)

// lineEditor reads statements from a terminal. The terminal is in raw mode only while a line is edited: at other times,
// Ctrl-C sends a signal.
type lineEditor struct {
	in       *os.File
	keys     *keyReader
	terminal *xterm.Terminal
	history  *lineHistory
	complete *completer
	pending  string // the first lines of the statement that is being typed
}

// The prompts of the first line of a statement and of those that follow.
const (
	prompt     = ">>> "
	nextPrompt = "... "
)

func newLineEditor(in *os.File, out io.Writer, complete *completer) (*lineEditor, error) {
	history, err := openHistory()
	if err != nil {
		return nil, err
	}
	e := &lineEditor{in: in, keys: &keyReader{in: in}, history: history, complete: complete}
	e.terminal = xterm.NewTerminal(struct {
		io.Reader
		io.Writer
	}{e.keys, term.Raw(out)}, prompt)
	e.terminal.History = history
	e.terminal.AutoCompleteCallback = e.key
	return e, nil
}

func (e *lineEditor) close() { e.history.close() }

// statement reads lines until they are a whole statement, and returns them. Ctrl-C starts over. The error is io.EOF
// after Ctrl-D.
func (e *lineEditor) statement(ctx context.Context) (string, error) {
	e.pending = ""
	for {
		line, err := e.line(ctx)
		switch {
		case e.keys.interrupted:
			e.keys.interrupted, e.pending = false, ""
			continue
		case err != nil:
			return "", err
		}
		e.pending += line + "\n"
		if eval.IsComplete(e.pending) {
			return e.pending, nil
		}
	}
}

func (e *lineEditor) line(ctx context.Context) (string, error) {
	state, err := xterm.MakeRaw(int(e.in.Fd()))
	if err != nil {
		return "", fmt.Errorf("cannot read from the terminal: %w", err)
	}
	restore := func() {
		e.terminal.SetBracketedPasteMode(false)
		_ = xterm.Restore(int(e.in.Fd()), state) // fails only if the terminal is gone
	}
	defer restore()
	defer context.AfterFunc(ctx, func() { // reading from a terminal can't be interrupted
		restore()
		os.Exit(130)
	})()
	if width, height, err := xterm.GetSize(int(e.in.Fd())); err == nil && width > 0 {
		_ = e.terminal.SetSize(width, height) // fails only if the terminal is gone
	}
	e.terminal.SetBracketedPasteMode(true) // a pasted tab completes nothing
	e.terminal.SetPrompt(prompt)
	if e.pending != "" {
		e.terminal.SetPrompt(nextPrompt)
	}
	line, err := e.terminal.ReadLine()
	if errors.Is(err, xterm.ErrPasteIndicator) {
		err = nil
	}
	return line, err
}

// key completes what is before the cursor if key is the tab key. At the start of a line, that indents.
func (e *lineEditor) key(line string, pos int, key rune) (newLine string, newPos int, ok bool) {
	if key != '\t' {
		return "", 0, false
	}
	insert := "    "
	from := pos
	var choices []string
	if strings.TrimSpace(line[:pos]) != "" {
		insert, from, choices = e.complete.at(e.pending, line, pos)
	}
	if len(choices) > 0 {
		width, _, err := xterm.GetSize(int(e.in.Fd()))
		if err != nil {
			width = 80
		}
		fmt.Fprint(e.terminal, inColumns(choices, width))
	}
	return line[:from] + insert + line[pos:], from + len(insert), true
}

// keyReader reads from a terminal in raw mode. It turns Ctrl-C into an empty line, as term.Terminal would end there.
type keyReader struct {
	in          io.Reader
	interrupted bool
}

const (
	ctrlC = 3
	ctrlE = 5
	ctrlU = 21
)

// clearLineKeys are the keys that go to the end of the line, delete all before the cursor, and enter the rest.
var clearLineKeys = []byte{ctrlE, ctrlU, '\r'}

// Read implements io.Reader.
func (r *keyReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	if i := bytes.IndexByte(p[:n], ctrlC); i >= 0 && len(p) >= len(clearLineKeys) {
		r.interrupted = true
		return copy(p, clearLineKeys), err
	}
	return n, err
}

// inColumns returns words in as many columns as fit into width characters.
func inColumns(words []string, width int) string {
	longest := 0
	for _, w := range words {
		longest = max(longest, len(w)+2)
	}
	columns := max(1, width/max(longest, 1))
	rows := (len(words) + columns - 1) / columns
	var b strings.Builder
	for row := range rows {
		line := ""
		for i := row; i < len(words); i += rows {
			line += fmt.Sprintf("%-*s", longest, words[i])
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}
