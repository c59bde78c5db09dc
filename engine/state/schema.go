package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/rows"
)

var schema = &rows.Schema{}

// The tables. Each row is a message of engine/api, with a field of api.Record that snapshots store it in.
var (
	clusterTable  = table(func(*api.Cluster) string { return "cluster" })
	nodeTable     = table((*api.Node).GetId)
	stackTable    = table((*api.Stack).GetName)
	releaseTable  = table(func(r *api.Release) string { return releaseID(r.Stack, r.Number) })
	serviceTable  = table((*api.Service).GetId)
	versionTable  = table((*api.Version).GetId)
	slotTable     = table((*api.Slot).GetId)
	taskTable     = table((*api.Task).GetId)
	rolloutTable  = table((*api.Rollout).GetId)
	secretTable   = table((*api.SecretValue).GetId)
	bundleTable   = table((*api.Bundle).GetHash)
	tokenTable    = table((*api.JoinToken).GetId)
	operatorTable = table((*api.Operator).GetName)
	ciRuleTable   = table((*api.CiRule).GetName)
	ciTokenTable  = table((*api.CiToken).GetId)
	networkTable  = table((*api.Network).GetId)
	settingsTable = table(func(*api.RouteSettings) string { return "settings" })
	issuerTable   = table((*api.Issuer).GetId)
	certTable     = table((*api.Certificate).GetName)
	webhookTable  = table((*api.Webhook).GetName)
	auditTable    = table(func(e *api.AuditEntry) string { return auditID(e.Number) })
	volumeTable   = table((*api.Volume).Key)
	imageTable    = table(func(i *api.Image) string { return imageID(i.Stack, i.Id) })
	ticketTable   = table(func(*api.TicketKeys) string { return "tickets" })

	backupTable         = table((*api.Backup).Key)
	backupRunTable      = table((*api.BackupRun).Key)
	backupTargetTable   = table((*api.BackupTarget).GetName)
	volumeNamesTable    = table((*api.VolumeNames).GetStack)
	allowanceTable      = table((*api.Allowance).GetHolder)
	secretRotationTable = table((*api.SecretRotation).GetName)
	problemTable        = table((*api.Problem).GetId)
	registryLoginTable  = table(func(l *api.RegistryLogin) string { return registryLoginID(l.Host, l.Stacks) })

	acknowledgementTable = table((*api.Acknowledgement).GetId)
	tagTable             = table((*api.Tag).GetId)
)

// The indexes. What belongs to a stack or a service needs none, as its id starts with theirs.
var (
	nodesByName            = rows.NewIndex(schema, nodeTable, singleKey((*api.Node).GetName))
	nodesByRole            = rows.NewIndex(schema, nodeTable, singleKey((*api.Node).GetRole))
	nodesByAgentSet        = rows.NewIndex(schema, nodeTable, singleKey(agentSetOf))
	nodesByMeshAddress     = rows.NewCount(schema, nodeTable, (*api.Node).GetMeshAddress)
	nodesByStatus          = rows.NewCount(schema, nodeTable, (*api.Node).GetStatus)
	nodesBySymptom         = rows.NewIndex(schema, nodeTable, servicesWithSymptoms)
	servicesByMode         = rows.NewIndex(schema, serviceTable, singleKey(modeOf))
	servicesByAddress      = rows.NewIndex(schema, serviceTable, addressesOf)
	servicesByNeed         = rows.NewIndex(schema, serviceTable, Needs)
	servicesByFeature      = rows.NewIndex(schema, serviceTable, featuresOf)
	tasksByNode            = rows.NewIndex(schema, taskTable, singleKey((*api.Task).GetNodeId))
	lingeringTasks         = rows.NewIndex(schema, taskTable, singleKey(lingeringKey))
	volumesByNode          = rows.NewIndex(schema, volumeTable, nodesOfVolume)
	volumesByPlace         = rows.NewIndex(schema, volumeTable, singleKey(placeOfVolume))
	volumesByOperationSlot = rows.NewIndex(schema, volumeTable, operationSlots)
	snapshotVolumes        = rows.NewIndex(schema, volumeTable, keysOfVolumeSnapshot)
	backupRunsByNode       = rows.NewIndex(schema, backupRunTable, nodeOfOpenRun)
	tasksByAddress         = rows.NewIndex(schema, taskTable, addressesOf)

	rolloutsByOutcome = rows.NewIndex(schema, rolloutTable, func(r *api.Rollout) []string {
		return []string{r.Outcome} // unlike singleKey, this indexes the empty outcome of open rollouts
	})

	removedStacks        = subset(stackTable, (*api.Stack).GetRemoved)
	consoleTasks         = subset(taskTable, func(t *api.Task) bool { return t.Console != nil })
	openReleases         = subset(releaseTable, func(r *api.Release) bool { return r.Outcome == "" })
	trashedVolumes       = subset(volumeTable, (*api.Volume).InTrash)
	strayVolumes         = subset(volumeTable, isStray)
	busyVolumes          = subset(volumeTable, (*api.Volume).Busy)
	pausingVolumes       = subset(volumeTable, IsPausing)
	openBackupRuns       = subset(backupRunTable, (*api.BackupRun).Open)
	nodesWithClosedPorts = subset(nodeTable, func(n *api.Node) bool { return len(n.Facts.GetPlane().GetClosed()) > 0 })
)

// marked is the only key of a subset.
const marked = "+"

// subset declares an index of the rows that meet a condition.
func subset[T any](table *rows.Table, is func(T) bool) *rows.Index {
	return rows.NewIndex(schema, table, func(row T) []string {
		if is(row) {
			return []string{marked}
		}
		return nil
	})
}

// The keys of servicesByFeature.
const withRoutes, withAlerts, withAutoscale = "routes", "alerts", "autoscale"

// The keys of servicesByFeature for a route with take_over. Its stack or its host name follows.
const takesOverIn, takesOverHost = "take-over-in:", "take-over-host:"

// droppedClaim precedes the claimKeys of a service's DroppedRoutes in servicesByFeature.
const droppedClaim = "dropped:"

// featuresOf returns the keys of a service in servicesByFeature.
func featuresOf(s *api.Service) []string {
	all, _ := claimKeys(s.Spec.GetPorts(), s.Spec.GetRoutes()...)
	for _, r := range s.Spec.GetRoutes() {
		if r.TakeOver != "" {
			all = append(all, takesOverIn+s.Stack, takesOverHost+r.Host)
		}
	}
	droppedKeys, _ := claimKeys(nil, DroppedRoutes(s)...)
	for _, key := range droppedKeys {
		all = append(all, droppedClaim+key)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(s.Spec.GetRoutes())+len(droppedKeys) > 0 {
		all = append(all, withRoutes)
	}
	if len(s.Spec.GetAlerts())+len(s.Alerts) > 0 {
		all = append(all, withAlerts)
	}
	if s.Spec.GetAutoscale() != nil {
		all = append(all, withAutoscale)
	}
	return all
}

func agentSetOf(n *api.Node) string { return itoa(uint64(AgentSet(n))) }

func modeOf(s *api.Service) string { return s.Spec.GetMode() }

// singleKey adapts a function that returns one key to an index. A row with an empty key isn't indexed.
func singleKey[T any](key func(T) string) func(T) []string {
	return func(row T) []string {
		if k := key(row); k != "" {
			return []string{k}
		}
		return nil
	}
}
