# shellcheck shell=sh
# Copies the library's scripts that the engine's commands use, without their comments. An engine can't import playbooks.
# It runs in engine/dispatch. An argument names another folder for the result.
set -e
library=playbooks/lib/postgres/scripts/archive
for name in common.sh fetch-wal.sh partial.sh replay.sh; do
	{
		echo "# Code generated from $library/$name by \`go generate ./engine/dispatch\`."
		echo "# DO NOT EDIT."
		sed -e '/# shellcheck /b' -e '/^[[:space:]]*#/d' "../../$library/$name"
	} >"${1:-postgres/generated}/$name"
done
