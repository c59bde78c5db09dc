package web

import (
	"crypto/rand"
	"html/template"
	"strings"
	"sync"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
)

// templates returns the templates of all pages. They are parsed on first use, so that other commands start faster.
// Text from the cluster may have anything in it: templates escape it for HTML, and `line` makes control characters
// and changes of the direction of text visible.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"line": term.Line, "prose": proseHTML, "count": cli.Counted,
		"token": func() template.HTML { return template.HTML(tokenPlace) },
		"add":   func(a, b int) int { return a + b },
	}).ParseFS(files, "templates/*.html"))
})

// tokenPlace stands for the hidden fields that each form gets from its session. Text from the cluster can't contain it.
var tokenPlace = rand.Text()

// proseHTML returns a message as HTML, with what it has in backquotes as code.
func proseHTML(text string) template.HTML {
	parts := strings.Split(template.HTMLEscapeString(term.Line(text)), "`")
	if hasUnpairedQuote := len(parts)%2 == 0; hasUnpairedQuote {
		return template.HTML(strings.Join(parts, "`"))
	}
	for i := 1; i < len(parts); i += 2 {
		parts[i] = "<code>" + parts[i] + "</code>"
	}
	return template.HTML(strings.Join(parts, ""))
}
