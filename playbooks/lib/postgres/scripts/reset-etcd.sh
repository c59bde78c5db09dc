# shellcheck shell=sh
# Restarts this member of etcd without its data. Once all three are empty, they form a new cluster.
# Deletes: the data that the previous reset has set aside. The current data takes its place.
set -e
[ -d "$ORCH_PG_ETCD_DATA" ] || { echo 'This task has no data of etcd.' >&2; exit 1; }
rm -rf "$ORCH_PG_ETCD_DATA.previous"
mv "$ORCH_PG_ETCD_DATA" "$ORCH_PG_ETCD_DATA.previous"
echo 'This member of etcd restarts without its data.'
kill -HUP 1 # after SIGTERM, etcd would wait for requests that never end without a quorum
