package dispatch

import (
	"embed"
	"path"

	"orch/engine/api"
	"orch/engine/spec"
)

//go:generate sh postgres/generate.sh

//go:embed postgres/history postgres/generated
var historyScripts embed.FS

// HistoryCommands returns the commands of a history: the declared ones, or the engine's for the archive of postgres().
//
// A deployed archive keeps the scripts of the library that has deployed it. So the engine's commands bring all their
// code along, and only rely on the layout of the volume and on the task's variables.
func HistoryCommands(h spec.History) *api.HistorySpec {
	if h.Commands != nil {
		return h.Commands
	}
	return &api.HistorySpec{Of: h.Of, Spans: postgresSpans(), Replay: postgresReplay()}
}

// postgresSpans returns a command that writes no files, so that it also works on a full disk.
func postgresSpans() []string {
	script := historyScript("generated/common.sh") + historyScript("history/spans.sh") + "list_spans\n"
	return []string{"sh", "-c", script}
}

// postgresReplay returns a command that has its scripts as arguments, because PostgreSQL needs one of them as a file.
func postgresReplay() []string {
	command := []string{"sh", "-c", historyScript("history/unpack.sh"), "replay"}
	for _, name := range []string{
		"generated/common.sh", "generated/fetch-wal.sh", "generated/partial.sh", "generated/replay.sh",
		"history/spans.sh", "history/convert.sh",
	} {
		command = append(command, path.Base(name), historyScript(name))
	}
	return command
}

func historyScript(name string) string {
	content, err := historyScripts.ReadFile("postgres/" + name)
	if err != nil {
		panic(err) // all names are constants
	}
	return string(content)
}
