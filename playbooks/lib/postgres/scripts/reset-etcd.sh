# shellcheck shell=sh
# Restarts this member of etcd without its data. Once all three are empty, they form a new cluster.
set -e
[ -d /var/lib/etcd/data ] || { echo 'This task has no data of etcd.' >&2; exit 1; }
rm -rf /var/lib/etcd/previous
mv /var/lib/etcd/data /var/lib/etcd/previous
kill 1
