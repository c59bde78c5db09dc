package web

import (
	"crypto/sha256"
	"fmt"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// A change of a volume is shown as the engine's plan first. Its form carries a digest of that plan, and its action
// plans again and compares. Each of these changes replaces a copy, so a form that is sent twice doesn't act twice.

var volumeActions = map[string]action{
	"move-volume": moveVolume, "limit-move": limitMove, "restore-volume": restoreVolume,
	"undelete-volume": undeleteVolume, "cancel-operation": cancelVolumeOperation,
}

// planEvery is the time between two plans for a page that stays open.
const planEvery = 30 * time.Second

// errPlanChanged is only shown as a message of its own.
var errPlanChanged error = refusal("The plan is out of date or has already run. Review it again.")

// errNotAllowed takes the place of a plan's buttons.
var errNotAllowed error = refusal("You don't have permission to make this change. Ask an admin.")

// refusal is an error that is written in whole sentences.
type refusal string

func (r refusal) Error() string { return string(r) }

// planDigest identifies the entries of a plan.
func planDigest(entries []string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", entries)))
}

// rowIdentity tells a copy of a volume from all others.
func rowIdentity(row *api.Volume) string {
	return fmt.Sprintf("%q %q %d %t", row.Key(), row.GetNodeId(), row.GetGeneration(), row.InTrash())
}

// moveIdentities returns the entries of a move, or of the move in a restore.
func moveIdentities(m *api.VolumeMove) []string {
	all := append([]string{m.From, m.To}, m.Slots...)
	for _, v := range m.Volumes {
		all = append(all, rowIdentity(v.Row))
		if v.Row.GetExists() { // a row that the plan would create has the time of the plan
			all = append(all, v.Row.GetChosenAt().AsTime().String())
		}
	}
	return all
}

// storagePlan is what a change would do, with the button that starts it.
type storagePlan struct {
	Title    string
	Entries  []planEntry
	Text     []string
	Warnings []string
	Buttons  []button
}

// planEntry is one object of a plan.
type planEntry struct {
	Name  string
	Facts []fact
}

// element returns the plan, with a further button that leads back to an address.
func (p storagePlan) element(cs *clusterState, back string) *tree.Element {
	buttons := cs.offer(p.Buttons...)
	if len(buttons) < len(p.Buttons) {
		p.Text = append(p.Text, errNotAllowed.Error())
	}
	for _, b := range buttons {
		// After the change, the plan's own page would plan it again. This field precedes the one from session.sign in
		// the form, so it wins.
		b.Fields["back"] = back
	}
	return element("plan", "storage-plan", struct {
		storagePlan
		Buttons []offered
	}{p, append(buttons, linkButton("Back", back)...)})
}

// planButton returns a link to the page on which an action on a volume is reviewed.
func planButton(label, action, volume string, query ...string) button {
	fields := map[string]string{"volume": volume}
	return button{Label: label, Address: pathOf("volume", volume, query...), Action: action, Fields: fields}
}

// noPlan stands in for a plan that was refused, or isn't there yet.
func noPlan(back string, err error) *tree.Element {
	n := notice{Tone: busy, Title: link{Text: "Planning…"}, Buttons: linkButton("Back", back)}
	if err != nil {
		n.Tone = bad
		n.Title.Text = "This isn't possible now"
		n.Text = []string{asSentence(clients.Explain(err))}
	}
	return n.element("no-plan")
}

// planHeading returns the heading of a page with a plan.
func planHeading(title string) *tree.Element {
	return heading{Title: title, Text: "Nothing changes until you confirm the plan."}.element()
}
