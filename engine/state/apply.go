package state

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// writer is the transaction of one log entry.
type writer struct {
	View
	txn     *rows.Txn
	now     *timestamppb.Timestamp // the entry's time
	set     uint32                 // the entry's command set
	release uint64                 // the number of the release that the entry has created, if any
	strings interner

	fullNetworks    map[string]*api.Phrase // why tasks can get no addresses, by the id of their version
	mayChangeRoutes bool                   // a route may be gone, so Apply has to call pruneMaintenance
}

func (w *writer) put(table *rows.Table, row any) {
	w.noteWrite(table)
	w.txn.Put(table, row)
}

func (w *writer) delete(table *rows.Table, row any) {
	w.noteWrite(table)
	w.txn.Delete(table, row)
}

func (w *writer) noteWrite(table *rows.Table) {
	if table == serviceTable || table == releaseTable || table == stackTable {
		w.mayChangeRoutes = true
	}
}

// applyCommand applies a command. If it returns an error, Apply discards all that it has written.
func (w *writer) applyCommand(c *api.Command) error {
	switch k := c.Kind.(type) {
	case *api.Command_PutCluster:
		return w.putCluster(k.PutCluster)
	case *api.Command_PutNode:
		return w.putNode(k.PutNode)
	case *api.Command_RemoveNode:
		return w.removeNode(k.RemoveNode)
	case *api.Command_SetNode:
		return w.setNode(k.SetNode)
	case *api.Command_PutRelease:
		return w.putRelease(k.PutRelease)
	case *api.Command_SetStack:
		return w.setStack(k.SetStack)
	case *api.Command_ExpireStack:
		return w.expireStack(k.ExpireStack)
	case *api.Command_Changes:
		return w.applyChanges(k.Changes)
	case *api.Command_Reports:
		w.applyReports(k.Reports.GetReports())
		return nil
	case *api.Command_PutSecret:
		return w.putSecret(k.PutSecret)
	case *api.Command_RemoveSecret:
		return w.removeSecret(k.RemoveSecret)
	case *api.Command_PutSecretRotation:
		return w.putSecretRotation(k.PutSecretRotation)
	case *api.Command_ChangeVolumes:
		return w.changeVolumes(k.ChangeVolumes)
	case *api.Command_ChangeBackups:
		return w.changeBackups(k.ChangeBackups)
	case *api.Command_PutBackupTarget:
		return w.putBackupTarget(k.PutBackupTarget)
	case *api.Command_RemoveBackupTarget:
		return w.removeBackupTarget(k.RemoveBackupTarget.GetName())
	case *api.Command_PutImage:
		return w.putImage(k.PutImage)
	case *api.Command_RemoveImage:
		return w.removeImage(k.RemoveImage)
	case *api.Command_PutRegistryLogin:
		return w.putRegistryLogin(k.PutRegistryLogin)
	case *api.Command_RemoveRegistryLogin:
		return w.removeRegistryLogin(k.RemoveRegistryLogin)
	case *api.Command_SignalRollout:
		return w.signalRollout(k.SignalRollout)
	case *api.Command_SetCluster:
		return w.setCluster(k.SetCluster)
	case *api.Command_PutToken:
		return w.putToken(k.PutToken)
	case *api.Command_RemoveTokens:
		return w.removeTokens(k.RemoveTokens)
	case *api.Command_PutOperator:
		return w.putOperator(k.PutOperator)
	case *api.Command_RemoveOperator:
		return w.removeOperator(k.RemoveOperator)
	case *api.Command_PutAllowances:
		return w.putAllowances(k.PutAllowances)
	case *api.Command_Certify:
		return w.certify(k.Certify)
	case *api.Command_PutRouteSettings:
		return w.putRouteSettings(k.PutRouteSettings)
	case *api.Command_SetMaintenance:
		return w.setMaintenance(k.SetMaintenance)
	case *api.Command_PutTicketKeys:
		return w.putTicketKeys(k.PutTicketKeys)
	case *api.Command_StartRun:
		return w.startRun(k.StartRun)
	case *api.Command_StartConsole:
		return w.startConsole(k.StartConsole)
	case *api.Command_CancelRun:
		return w.cancelRun(k.CancelRun)
	case *api.Command_Audited: // it only carries an audit entry, which Apply stores
		return nil
	case *api.Command_PutWebhook:
		return w.putWebhook(k.PutWebhook)
	case *api.Command_RemoveWebhook:
		return w.removeWebhook(k.RemoveWebhook)
	case *api.Command_MarkWebhook:
		return w.markWebhook(k.MarkWebhook)
	case *api.Command_AddOperatorKey:
		return w.addOperatorKey(k.AddOperatorKey)
	case *api.Command_PutLogin:
		return w.putLogin(k.PutLogin)
	case *api.Command_PutCiRule:
		return w.putCiRule(k.PutCiRule)
	case *api.Command_RemoveCiRule:
		return w.removeCiRule(k.RemoveCiRule)
	case *api.Command_AdmitCi:
		return w.admitCi(k.AdmitCi)
	case *api.Command_ExpireCi:
		w.expireCi()
		return nil
	case *api.Command_PutReview:
		w.putReview(k.PutReview)
		return nil
	case *api.Command_SetAlert:
		return w.setAlert(k.SetAlert)
	case *api.Command_ChangeProblems:
		return w.changeProblems(k.ChangeProblems)
	case *api.Command_ChangeTags:
		return w.changeTags(k.ChangeTags)
	case *api.Command_ChangeAcknowledgements:
		return w.changeAcknowledgements(k.ChangeAcknowledgements)
	case *api.Command_SetScale:
		return w.setScale(k.SetScale)
	}
	return refuse(Invalid, "unknown command %T", c.Kind)
}

func (w *writer) setStack(s *api.SetStack) error {
	old := w.Stack(s.GetName())
	if old == nil {
		return refuse(NotFound, "no stack %q", s.GetName())
	}
	return w.changeStack(proto.CloneOf(old), s.Action)
}

// changeStack stops, starts or removes a stack. st is a copy of its row. It only sets flags: the control loop stops the
// tasks, and deletes a removed stack once they are gone.
func (w *writer) changeStack(st *api.Stack, action string) error {
	switch action {
	case api.StackStop:
		st.Stopped = true
	case api.StackStart:
		if st.Stopped && !st.Removed {
			for _, svc := range w.ServicesOf(st.Name) {
				w.renewRolloutDeadlines(svc) // its deadlines may have passed meanwhile
			}
		}
		st.Stopped = false
	case api.StackRemove:
		if used := w.StillUsed(st.Name, nil); used != "" { // other stacks are on its networks; nil: it would keep none
			return refuse(InUse, "stack %q stays: %s: %s", st.Name, used, LeaveFirst)
		}
		st.Removed = true
		for _, svc := range w.ServicesOf(st.Name) {
			w.removeService(svc)
		}
	default:
		return refuse(Invalid, "a stack can be stopped, started or removed, not %q", action)
	}
	w.put(stackTable, st)
	w.noteHandOvers(st.Name) // a stack that stops gives back the routes that it has taken over
	return nil
}
