package reference

import (
	"strings"

	"orch/cmd/orch/language"
)

// Builtins returns the page about the builtins, the arguments of strategies and tests, and the library.
func Builtins() string {
	p := &page{firstIn: map[string]string{}}
	p.block("# Builtin reference")
	p.block("This page explains the functions of the [playbook language](../playbooks.md) and of the `@orch//` " +
		"library.\n`orch doc NAME` shows the same texts.")
	sections := language.ManualSections()
	var rows [][]string
	for _, s := range sections {
		var links []string
		for _, e := range s.Entries {
			links = append(links, link("`"+e.Name+"`", e.Name))
		}
		rows = append(rows, []string{link(s.Title, s.Title), strings.Join(links, ", ")})
	}
	p.table([]string{"Section", "Names"}, rows)
	for _, s := range sections {
		p.block("## %s", s.Title)
		p.text(s.About)
		for _, e := range s.Entries {
			p.entry(e)
		}
	}
	return p.done()
}

// entry adds the section of a function or a value.
func (p *page) entry(e language.ManualEntry) {
	p.block("### %s", e.Name)
	signature := e.Signature
	if e.Returns != "" {
		signature += " -> " + e.Returns
	}
	p.code("python", signature)
	p.text(e.Doc)
	var rows [][]string
	for _, param := range e.Params {
		rows = append(rows, []string{"`" + param.Name + "`", inline(param.TypeAndDefault()), inline(param.Doc)})
	}
	if e.Rest != "" {
		rows = append(rows, []string{"`**`", "", inline(e.Rest)})
	}
	p.options(e.Name, []string{"Parameter", "Type", "Description"}, rows)
	if e.Example != "" {
		p.block("Example:")
		p.code("python", e.Example)
	}
}
