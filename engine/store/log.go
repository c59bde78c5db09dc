package store

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"orch/internal/lazyregexp"
)

// raftLogger returns a logger for raft that writes its warnings and errors to to. Repeated lines about
// the same engine are logged as debug: about an unreachable one, raft logs four lines a second.
func raftLogger(to *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Name: "raft", Level: hclog.Warn, Output: &lines{to: to, logged: map[string]time.Time{}}, DisableTime: true,
	})
}

// repeatAfter is the interval after which a repeated line is logged again.
const repeatAfter = time.Minute

// lines is the writer behind raftLogger.
type lines struct {
	to     *slog.Logger
	mu     sync.Mutex
	logged map[string]time.Time // by topicOf
}

// topicOf returns what similar lines have in common: the message of "raft: MESSAGE: KEY=VALUE ...", and the engine that
// it is about.
func topicOf(line []byte) string {
	message, rest, _ := bytes.Cut(line, []byte(": "))
	if len(rest) > 0 { // the first part was only the logger's name
		message, _, _ = bytes.Cut(rest, []byte(": "))
	}
	return string(message) + " " + string(engineField.Find(line))
}

// note records a line, unless a similar one was logged less than repeatAfter ago.
func (l *lines) note(text []byte) (isRepeated bool) {
	key, now := topicOf(text), time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= repeatAfter })
	_, known := l.logged[key]
	if !known {
		l.logged[key] = now
	}
	return known
}

// engineField matches the engine that a line is about.
var engineField = lazyregexp.New(`(peer|target|from|candidate)=("[^"]*"|\{[^}]*\}|\S+)`)

// Write logs one line, such as "[WARN]  raft: failed to contact: server-id=b", without its level in brackets.
func (l *lines) Write(p []byte) (int, error) {
	text := bytes.TrimSpace(p)
	level := slog.LevelWarn
	if bytes.HasPrefix(text, []byte("[ERROR]")) {
		level = slog.LevelError
	}
	for _, routine := range []string{
		"starting election", "use of closed network connection", "failed to get previous log",
		"appendEntries rejected, sending older logs",
	} {
		if bytes.Contains(text, []byte(routine)) {
			level = slog.LevelDebug // part of engines' normal start, stop and catching up
		}
	}
	if _, rest, ok := bytes.Cut(text, []byte("] ")); ok {
		text = bytes.TrimSpace(rest)
	}
	if level > slog.LevelDebug {
		if isRepeated := l.note(text); isRepeated {
			level = slog.LevelDebug
		}
	}
	l.to.Log(context.Background(), level, string(text))
	return len(p), nil
}
