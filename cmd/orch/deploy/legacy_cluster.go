// Legacy: clusters of 0.1.0 and before, whose engines refuse the parts of the language that are newer than they are.

package deploy

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// applyError returns err with exit code 2 if the engine found the playbook invalid, as for errors that are found here.
func applyError(ctx context.Context, client clients.Cluster, err error) error {
	if connect.CodeOf(err) != connect.CodeInvalidArgument {
		return err
	}
	text := clients.Explain(err)
	if info, err := clients.Call(ctx, client.Info, &api.InfoRequest{}); err == nil {
		text = withUpgradeAdvice(text, info.Cluster.GetVersion())
	}
	return cli.Exit(2, text)
}

// unknownName matches how released engines refuse a part of the language that is newer than they are.
var unknownName = lazyregexp.New(
	`\S+ has no parameter "\w+"|undefined: \w+|\S+ has no \.\w+ (field or method|attribute)|"\S+" is not one of .*`)

// withUpgradeAdvice rewords the refusal of a playbook that is valid here, if the cluster has an older command set.
func withUpgradeAdvice(refusal string, set uint32) string {
	if set >= api.CommandSet || strings.Contains(refusal, "orch upgrade") {
		return refusal
	}
	if unknown := unknownName.FindString(refusal); unknown != "" {
		return fmt.Sprintf("orch: the cluster runs an older orch than this command, and is too old for this file: "+
			"run `orch upgrade HOSTS`\nNothing was changed. The file is valid, but the older version says: %s", unknown)
	}
	return refusal + "\nThe cluster runs an older orch than this command. If the file needs the new one, " +
		"run `orch upgrade HOSTS`."
}
