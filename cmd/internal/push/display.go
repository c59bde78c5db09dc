package push

import (
	"fmt"
	"io"
	"strings"
	"time"

	"orch/cmd/internal/term"
	"orch/internal/bytesize"
)

const (
	// paintEvery is the interval between updates of the bar.
	paintEvery = 100 * time.Millisecond
	// logEvery is the interval between lines of progress without a terminal.
	logEvery = 5 * time.Second
	barWidth = 24
)

// display shows the progress of a push: as a block that changes on a terminal, and otherwise as lines.
type display struct {
	out     io.Writer
	painter *term.Painter
	what    string // the image's name and platform

	pushed  map[int]bool // indexes of the layers that were sent
	sent    int64        // compressed bytes, with those that were sent again
	status  string       // the second line of the block
	painted time.Time
	logged  time.Time
	trouble string // why the last attempt failed, until one gets further
}

func newDisplay(r Request) *display {
	d := &display{out: r.Progress, pushed: map[int]bool{}, logged: time.Now()}
	if d.out == nil {
		d.out = io.Discard
	}
	if r.Image != nil {
		d.what = term.Line(r.Name + " for " + r.Image.Platform)
	}
	d.painter = term.NewPainter(d.out)
	return d
}

func (d *display) isTerminal() bool { return d.painter.Width > 0 }

// sending records a chunk of the nth of some layers. done is the share of all of them that the engine has.
func (d *display) sending(nth, of int, done float64, sent int64) {
	d.sent += sent
	hasRecovered := d.trouble != ""
	if hasRecovered || done >= 1 || time.Since(d.painted) >= paintEvery {
		d.trouble = ""
		d.paint(fmt.Sprintf("%s  layer %d of %d, %s sent", bar(done), nth, of, bytesize.Format(d.sent)))
	}
}

// bar draws a share between 0 and 1.
func bar(done float64) string {
	done = min(done, 1)
	full := int(done * barWidth)
	return fmt.Sprintf("[%s%s] %3d%%", strings.Repeat("=", full), strings.Repeat("-", barWidth-full), int(100*done))
}

func (d *display) copying(synced, needed uint32) {
	d.trouble = ""
	d.paint(fmt.Sprintf("Copying between engines: %d of %d required copies are stored", synced, needed))
}

func (d *display) retrying(why string) {
	first := d.trouble == ""
	d.trouble = term.Line(why)
	if !d.isTerminal() && first {
		fmt.Fprintf(d.out, "Retrying the push of %s: %s\n", d.what, d.trouble)
	}
	d.paint(d.status)
}

func (d *display) paint(status string) {
	d.status, d.painted = status, time.Now()
	if !d.isTerminal() {
		if d.trouble == "" && d.painted.Sub(d.logged) >= logEvery {
			d.logged = d.painted
			fmt.Fprintf(d.out, "Pushing %s: %s\n", d.what, status)
		}
		return
	}
	block := "Pushing " + d.what + "\n"
	if status != "" {
		block += "  " + status + "\n"
	}
	if d.trouble != "" {
		block += "  Retrying: " + d.trouble + "\n"
	}
	d.painter.Block(block)
}

// clear removes the block from the terminal.
func (d *display) clear() {
	if d.isTerminal() {
		d.painter.Block("")
	}
}

// finish prints the result for an image with this many distinct layers.
func (d *display) finish(layers int) {
	d.clear()
	fmt.Fprintf(d.out, "Pushed %s: %d of %d layers, %s.\n", d.what, len(d.pushed), layers, bytesize.Format(d.sent))
}
