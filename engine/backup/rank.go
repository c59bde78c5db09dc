package backup

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/lazyregexp"
)

// rank is how early in its set a volume is backed up. The rows of a database name files, so the backup of the
// files must not be older than the database's.
type rank int

const (
	rankDatabase   rank = iota + 1
	rankStandalone      // its service needs no other one, so it may be a database that orch doesn't know
	rankDependent       // its service needs others, so it is probably an application
	rankFiles
)

// The words that give a volume its rank.
var (
	databaseWords = strings.Fields(`db database sql sqlite pg pgdata pgsql postgres postgresql postgis pgvector
		timescaledb patroni mysql mysqld mariadb mariadbd percona mssql mongo mongod mongodb couchdb redis valkey
		clickhouse cassandra cockroach influxdb etcd neo4j`)
	fileWords = strings.Fields("upload uploads media files attachments images assets minio")
	words     = lazyregexp.New(`neo4j|[a-z]+`) // digits end a word, as in "pg16", except in that one name
)

// rankOf returns the rank of a volume, by its name, that a stack declares with a backup.
func rankOf(stack *api.StackSpec, name string, b *api.BackupSpec) rank {
	if b.Consistency == api.ConsistencyDump {
		return rankDatabase
	}
	svc := first(stack.Services, func(s *api.ServiceSpec) bool { return s.Name == b.Service })
	for _, text := range namesAround(svc.GetTask(), name, b.Service) {
		if r, isKnown := rankOfName(text); isKnown {
			return r
		}
	}
	switch {
	// No name is known. A live backup reads while the tasks write, which only suits plain files.
	case b.Consistency == api.ConsistencyLive:
		return rankFiles
	case len(spec.Needs(svc)) > 0:
		return rankDependent
	}
	return rankStandalone
}

// rankOfName returns the rank that a name suggests. The last known word decides, so "db-uploads" counts as files.
func rankOfName(name string) (_ rank, isKnown bool) {
	for _, word := range slices.Backward(words.FindAllString(strings.ToLower(name), -1)) {
		if slices.Contains(databaseWords, word) {
			return rankDatabase, true
		}
		if slices.Contains(fileWords, word) {
			return rankFiles, true
		}
	}
	return 0, false
}

// isNamedAsFiles reports whether a volume's own name suggests files, whatever its service runs.
func isNamedAsFiles(volumeID string) bool {
	r, _ := rankOfName(path.Base(volumeID))
	return r == rankFiles
}

// isNamedAsDatabase reports whether a row would rank as a database if one of its services declared a backup of it.
func isNamedAsDatabase(v state.View, row *api.Volume) bool {
	stack := v.ReleaseInForce(row.Stack()).GetSpec()
	isOfRow := func(m *api.Mount) bool { return m.Type == api.MountVolume && spec.MayName(m.Source, row.Name()) }
	return slices.ContainsFunc(stack.GetServices(), func(svc *api.ServiceSpec) bool {
		isUser := slices.ContainsFunc(svc.Task.GetMounts(), isOfRow)
		return isUser && rankOf(stack, row.Name(), &api.BackupSpec{Service: svc.Name}) == rankDatabase
	})
}

// namesAround returns the names that may reveal what a volume holds, the most telling first.
func namesAround(task *api.TaskSpec, volume, service string) []string {
	image, _, _ := strings.Cut(path.Base(task.GetImage()), ":")
	program := ""
	if args := slices.Concat(task.GetEntrypoint(), task.GetCommand()); len(args) > 0 {
		program = path.Base(args[0])
	}
	mount := first(task.GetMounts(), func(m *api.Mount) bool {
		return m.Type == api.MountVolume && spec.MayName(m.Source, volume)
	})
	return []string{image, program, mount.GetTarget(), volume, service}
}
