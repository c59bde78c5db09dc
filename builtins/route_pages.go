package builtins

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var errorPagesParam = Param{
	Name: "error_pages", Kind: errorPagesKind, Default: "{}",
	Doc: `Configs with the pages for the responses that nodes make themselves, by status, such as 503, or by "5xx" ` +
		`or "maintenance". Responses from tasks are never replaced.`,
}

// errorPagesKind reads configs by status.
var errorPagesKind = Kind{
	Name: "dict of configs", Stub: "dict[int | str, config_]", read: readErrorPages, written: writeValues,
}

func readErrorPages(v starlark.Value) (any, error) {
	d, ok := v.(*starlark.Dict)
	if !ok {
		return nil, wrongHint("a dict", v, `write it as in {"5xx": config("down.html", file = "down.html")}`)
	}
	if d.Len() == 0 {
		return nil, nil
	}
	all := map[string]*Value{}
	for k, e := range d.Entries() {
		key, ok := starlark.AsString(k)
		if n, err := starlark.AsInt32(k); err == nil {
			key = strconv.Itoa(n)
		} else if !ok {
			return nil, wrong("a dict with statuses as keys", k)
		}
		x, err := kindOf("config").read(e)
		if err != nil {
			return nil, within("["+k.String()+"]", err)
		}
		if all[key] != nil {
			return nil, hinted{fmt.Sprintf(" has the status %s twice", key), ""}
		}
		all[key] = x.(*Value)
	}
	return all, nil
}

// errorPages sets the error pages of a route, and returns their configs.
func (c *call) errorPages(r *api.RouteSpec) (configs []*Value) {
	pages := get[map[string]*Value](c, "error_pages")
	for _, key := range slices.Sorted(maps.Keys(pages)) {
		page := pages[key]
		if problem := errorPageProblem(key, page); problem != "" {
			c.errorf("error_pages", "error_pages: %s", problem)
			continue
		}
		if r.ErrorPages == nil {
			r.ErrorPages = map[string]string{}
		}
		r.ErrorPages[key] = page.name
		configs = append(configs, page)
	}
	return configs
}

// errorPageProblem returns what is wrong with an entry of error_pages, or "".
func errorPageProblem(key string, page *Value) string {
	if problem := spec.PageKeyProblem(key); problem != "" {
		return problem
	}
	if page.isFolder() {
		return fmt.Sprintf("config %q is a folder; a page is one file", page.name)
	}
	return spec.PageProblem(page.config())
}
