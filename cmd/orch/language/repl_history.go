package language

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/cmd/internal/clients"
	"orch/internal/atomicfile"
	"orch/internal/sizelimit"
)

// lineHistory has the lines that were typed in `orch repl`, also in earlier sessions. It is a term.History.
type lineHistory struct {
	lines []string // the oldest first
	file  *os.File // to append to; nil if it can't be written
}

// maxHistoryLines is how many lines of earlier sessions are kept.
const maxHistoryLines = 1000

// openHistory reads the history file. Without a folder for it, the history is that of the session alone.
func openHistory() (*lineHistory, error) {
	dir, err := clients.ConfigDir()
	if err != nil {
		return &lineHistory{}, nil
	}
	path := filepath.Join(dir, "repl-history")
	text, err := sizelimit.Text.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the history: %w", err)
	}
	h := &lineHistory{}
	for line := range strings.Lines(string(text)) {
		h.lines = append(h.lines, strings.TrimSuffix(line, "\n"))
	}
	if len(h.lines) > 2*maxHistoryLines { // the slack saves rewriting the file in every session
		h.lines = slices.Clone(h.lines[len(h.lines)-maxHistoryLines:])
		if err := atomicfile.WriteFile(path, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600); err != nil {
			return nil, fmt.Errorf("cannot shorten the history: %w", err)
		}
	}
	if err := os.MkdirAll(dir, 0o700); err == nil {
		// A home folder that can't be written is no reason to refuse a session.
		h.file, _ = os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	}
	return h, nil
}

func (h *lineHistory) close() {
	if h.file != nil {
		h.file.Close()
	}
}

// Add implements term.History. Empty lines and repetitions are left out.
func (h *lineHistory) Add(line string) {
	isRepetition := len(h.lines) > 0 && h.At(0) == line
	if strings.TrimSpace(line) == "" || isRepetition {
		return
	}
	h.lines = append(h.lines, line)
	if h.file != nil {
		_, _ = h.file.WriteString(line + "\n") // a full disk is no reason to end a session
	}
}

// Len implements term.History.
func (h *lineHistory) Len() int { return len(h.lines) }

// At implements term.History: 0 is the newest line.
func (h *lineHistory) At(i int) string { return h.lines[len(h.lines)-1-i] }
