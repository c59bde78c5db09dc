package spec

import "orch/engine/api"

// The library's postgres() can't declare a default backup, because older engines evaluate it too. So the engine
// recognizes its services by their variables.

// These words in the commands of a backup stand for the scripts of postgres_dump(), which package dispatch fills in.
// Releases and backups store them, so they must never change.
const (
	PostgresDumpScript = "orch-postgres-dump"
	PostgresLoadScript = "orch-postgres-load"
)

// isPostgresMember reports whether a service, which may be nil, has the three servers of postgres().
func isPostgresMember(svc *api.ServiceSpec) bool { return svc.GetTask().GetEnv()["ORCH_PG_ETCD"] != "" }

// isPostgresEtcd reports whether a service, which may be nil, only elects the primary of those servers.
func isPostgresEtcd(svc *api.ServiceSpec) bool {
	return svc.GetTask().GetEnv()["ORCH_PG_ETCD_DATA"] != ""
}

// dumpFromPrimary makes the backup of such servers take dumps. Freezing the primary would cause a failover, and the
// first server may be a standby that lags.
func dumpFromPrimary(b *api.BackupSpec) {
	const defaultUser, defaultHost, defaultPort = "", "", ""
	b.Consistency = api.ConsistencyDump
	b.Dump = []string{"sh", "-c", PostgresDumpScript, "sh", defaultUser, "primary." + b.Service, defaultPort}
	b.Restore = []string{"sh", "-c", PostgresLoadScript, "sh", defaultUser, defaultHost, defaultPort}
}
