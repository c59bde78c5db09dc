package control

import "orch/engine/control/reconcile"

func (d *Dirty) Focus() map[string]*reconcile.Focus { return d.focus }
