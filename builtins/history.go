package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
)

var historyFunc = &Func{
	Name: "history",
	Doc: "Says that a volume records the changes of another one, as an archive of a database's log does.\n" +
		"`orch volume recover` and `orch volume restore STACK --at` then replay it instead of restoring the other " +
		"volume's backup, and no command on the stack takes the history itself back. This is for authors of " +
		"libraries; postgres(archive = True) needs none. Both volumes need a backup, and the history's can't be a " +
		"dump. One service with one replica writes the history, and both commands get its image and environment. " +
		"Their times are microseconds since 1970.",
	Returns: "history",
	Params: []Param{
		{Name: "of", Kind: mountedKind, Position: true, PerTask: true,
			Doc: "The volume whose changes it records. If slots have their own volumes or copies, it must record " +
				"those of slot 1."},
		{Name: "spans", Kind: argvKind,
			Doc: `Command that prints a line "ID FROM TO" for each period in which any moment can be restored, ` +
				"oldest first. It runs in the service's task. A gap ends a span, and so does any replacement of the " +
				"other volume's data. An ID is one word that no other line has. Once its span is gone, it may only " +
				"be used again for a later period of the same data. TO may be up to ten seconds before the span's " +
				"last change."},
		{Name: "replay", Kind: argvKind,
			Doc: "Command that turns a restored backup of the history into the other volume's data, in place. It " +
				"runs without networks, and finds the backup where the service mounts the history. It replays the " +
				"span $" + api.EnvReplaySpan + " up to the time $" + api.EnvReplayUntil + ". If that time is " +
				"empty or the span ends before it, the command replays the whole span. An empty span means the one " +
				"with that time, or the newest if both are empty. " +
				`Finally it writes "ID TIME" to the file ` + api.ReplayResultFile + " at the top of the volume: the " +
				"span, and the time up to which the data is complete. Without that file, the restore fails."},
	},
	Example: `log = history(of = volume("data"), spans = ["log-tool", "ls"], replay = ["log-tool", "replay"])`,
	build: func(c *call) (starlark.Value, error) {
		h := &api.HistorySpec{Of: volumeName(get[any](c, "of")), Spans: c.strings("spans"), Replay: c.strings("replay")}
		return c.newValue("history", h.Of, h, nil), nil
	},
}
