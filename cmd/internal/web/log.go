package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// logLine is a line of a log, for a browser. Without a task, it is a message about the log.
type logLine struct {
	Time  string `json:"time"`
	At    string `json:"at"`   // nanoseconds since 1970, which a number in JavaScript can't hold
	Task  string `json:"task"` // without its stack
	Text  string `json:"text"`
	Error bool   `json:"error"` // it was written to standard error
}

// firstLines is how many lines of each task a page starts with.
const firstLines = 100

// logCard returns the place for the log of the page at path. It depends on the address alone; static/log.js fills it.
func logCard(path string, q url.Values, class string) *tree.Element {
	data := struct {
		Title, Class, Path, Grep, Problem, Unfiltered string
		Run                                           uint64
		IsOfTask                                      bool
		Empty                                         empty
	}{
		Title: "Log", Class: class, Path: path, Grep: q.Get("grep"), Problem: logPatternProblem(q.Get("grep")),
		Unfiltered: path, Run: logRun(q), IsOfTask: strings.HasPrefix(path, "/task/"),
		Empty: empty{Title: "No output yet", Text: "Lines appear here as they are written."},
	}
	if data.Run > 0 {
		data.Title, data.Unfiltered = fmt.Sprint("Log of run ", data.Run), fmt.Sprint(path, "?run=", data.Run)
		data.Empty = empty{Title: "No output", Text: "This run has written nothing, or its log is no longer kept."}
	}
	if data.Grep != "" {
		data.Empty = empty{Title: "No lines match", Text: "Start the search with `(?i)` to ignore case."}
	}
	return element("log-of", "log", data)
}

// logRun returns the number of the job's run whose log is asked for, or 0 for the newest.
func logRun(q url.Values) uint64 {
	if n, err := strconv.ParseUint(q.Get("run"), 10, 64); err == nil {
		return n
	}
	return 0
}

// logPatternProblem returns why a log can't be searched for a pattern, or "".
func logPatternProblem(pattern string) string {
	_, err := regexp.Compile(pattern)
	if err == nil {
		return ""
	}
	why := err.Error()
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		why = e.Code.String()
	}
	return fmt.Sprintf("This is not a valid regular expression: %s. To find the text as it is, search for `%s`.",
		why, regexp.QuoteMeta(pattern))
}

// logsOf returns the request for the logs that a page shows, or nil.
func logsOf(address *url.URL) *api.LogsRequest {
	request, q := &api.LogsRequest{Follow: true, Tail: firstLines}, address.Query()
	kind, id, _ := strings.Cut(strings.TrimPrefix(address.Path, "/"), "/")
	switch kind {
	case api.KindService, api.KindJob:
		request.Stack, request.Service, _ = strings.Cut(id, "/")
		request.Run = logRun(q)
	case "task":
		request.Task = id
	default:
		return nil
	}
	if grep := q.Get("grep"); logPatternProblem(grep) != "" {
		return nil
	} else if grep != "" {
		request.Filter = &api.LogFilter{Grep: grep}
	}
	return request
}

// lines sends the lines of logs until ctx ends. After an interruption it continues with the next line.
func (s *session) lines(ctx context.Context, request *api.LogsRequest, send func(string, any) bool) {
	err := render.ReadLogs(ctx, s.client, request, func(b *api.LogBatch) error {
		if all := logLinesOf(b); len(all) > 0 {
			send("lines", all)
		}
		return ctx.Err()
	})
	switch {
	case ctx.Err() != nil:
		return // the page was closed
	case err != nil:
		send("lines", []logLine{{Text: term.Line(clients.Explain(err)) + "; reload the page for more", Error: true}})
	case request.Task == "" && request.Run == 0:
		send("lines", []logLine{{Text: "The log has ended because the stack has stopped. Reload once it runs again."}})
	}
}

func logLinesOf(b *api.LogBatch) (all []logLine) {
	for _, l := range b.Lines {
		at := l.Time.AsTime()
		all = append(all, logLine{
			Time: at.Local().Format("15:04:05.000"), At: strconv.FormatInt(at.UnixNano(), 10), Task: taskName(l.TaskId),
			Text: term.Line(strings.TrimSuffix(string(l.Text), "\r")), Error: l.Stream == api.StreamStderr,
		})
	}
	if b.Error != "" {
		all = append(all, logLine{Text: term.Line(b.Error), Error: true})
	}
	return all
}
