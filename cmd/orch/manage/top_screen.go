package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"github.com/gdamore/tcell/v3"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/term"
	"orch/internal/wake"
)

// watch shows the tables on the whole terminal until the operator quits or ctx ends. While the cluster doesn't answer,
// it says so and retries.
func (t *top) watch(ctx context.Context, wide bool) error {
	if _, err := t.next(ctx); err != nil {
		return err
	}
	screen, err := tcell.NewScreen()
	if err == nil {
		err = screen.Init()
	}
	if err != nil {
		return fmt.Errorf("cannot use this terminal: %w; try --once", err)
	}
	defer screen.Fini()
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	samples := make(chan topSample)
	work.Go(func() { t.sample(ctx, samples) })
	v := topView{order: t.order, wide: wide, notice: "Measuring …"}
	for {
		v.draw(screen)
		select {
		case s := <-samples:
			switch {
			case s.err == nil:
				v.load = *s.load
				v.notes = s.notes
				v.notice = ""
			case ctx.Err() == nil && connect.CodeOf(s.err) != connect.CodeUnavailable:
				return s.err
			default:
				v.notice = "Retrying: " + clients.Explain(s.err)
			}
		case <-ctx.Done():
			return nil
		case e := <-screen.EventQ():
			if key, isKey := e.(*tcell.EventKey); isKey && v.press(key) {
				return nil
			}
		}
	}
}

type topSample struct {
	load  *load.Load
	notes []string
	err   error
}

// sample measures until ctx ends.
func (t *top) sample(ctx context.Context, to chan<- topSample) {
	for wake.Sleep(ctx, topEvery) {
		var s topSample
		if s.load, s.err = t.next(ctx); s.err == nil {
			s.notes, s.err = t.notes(ctx, s.load)
		}
		select {
		case to <- s:
		case <-ctx.Done():
		}
	}
}

// topView is what the terminal shows.
type topView struct {
	load          load.Load
	notes         []string
	notice, order string
	filter        []rune
	typing, wide  bool
	// scrolled is 0 in the overview, which shortens each table so that all fit. Scrolling down shows the tables in
	// full, and scrolled is then the number of the top line, starting at 1.
	scrolled int
}

// press handles a key, and reports whether it quits.
func (v *topView) press(e *tcell.EventKey) (quit bool) {
	const page = 20
	switch key, text := e.Key(), e.Str(); {
	case key == tcell.KeyCtrlC:
		return true
	case key == tcell.KeyEscape:
		v.clearFilter()
		v.typing = false
	case key == tcell.KeyEnter:
		v.typing = false
	case v.typing && key == tcell.KeyBackspace:
		v.filter = v.filter[:max(0, len(v.filter)-1)]
	case key != tcell.KeyRune:
		by := map[tcell.Key]int{tcell.KeyDown: 1, tcell.KeyUp: -1, tcell.KeyPgDn: page, tcell.KeyPgUp: -page}
		v.scrolled = max(0, v.scrolled+by[key])
	case v.typing:
		v.filter = append(v.filter, []rune(text)...)
	case text == "/":
		v.clearFilter()
		v.typing = true
	default:
		if i := slices.IndexFunc(topOrders, func(o string) bool { return o[:1] == text }); i >= 0 {
			v.order = topOrders[i]
		}
		return text == "q"
	}
	return false
}

func (v *topView) clearFilter() {
	v.filter = nil
	v.scrolled = 0
}

// lines returns at most room lines of the tables.
func (v *topView) lines(room int) []string {
	l := v.load
	hidden := func(names string) bool { return !strings.Contains(names, string(v.filter)) }
	l.Nodes = slices.DeleteFunc(slices.Clone(l.Nodes), func(n *load.Node) bool { return hidden(n.Node) })
	l.Services = slices.DeleteFunc(slices.Clone(l.Services), func(s *load.Service) bool { return hidden(s.Service) })
	l.Tasks = slices.DeleteFunc(slices.Clone(l.Tasks), func(t *load.Task) bool { return hidden(t.Task + " " + t.Node) })
	sortLoad(&l, v.order)
	head := ""
	limit := room
	if len(v.notes) > 0 {
		head = strings.Join(v.notes, "\n") + "\n"
		limit = max(room-len(v.notes), 1)
	}
	if v.scrolled > 0 {
		limit = 0 // no table is shortened
	}
	all := strings.Split(strings.TrimSuffix(head+loadText(&l, limit, columnsOf(v.order, v.wide)), "\n"), "\n")
	v.scrolled = min(v.scrolled, max(0, len(all)-room+1)) // don't scroll past the last line
	all = all[max(0, v.scrolled-1):]
	return all[:min(len(all), room)]
}

func (v *topView) draw(screen tcell.Screen) {
	width, height := screen.Size()
	screen.Clear()
	for y, line := range v.lines(max(1, height-1)) {
		isHeader := strings.Contains(line, "CPU %")
		screen.PutStrStyled(0, y, term.Line(line), tcell.StyleDefault.Bold(isHeader))
	}
	status := fmt.Sprintf("by %s (c m r d n)   / filter   arrows scroll   q quit", v.order)
	switch {
	case v.typing:
		status = "filter: " + string(v.filter) + "_"
	case v.notice != "":
		status = term.Line(v.notice)
	case len(v.filter) > 0:
		status += fmt.Sprintf("   only %q (Esc)", string(v.filter))
	}
	screen.PutStrStyled(0, height-1, fmt.Sprintf("%-*s", width, status), tcell.StyleDefault.Reverse(true))
	screen.Show()
}
