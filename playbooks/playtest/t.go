package playtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/playbooks/eval"
)

// tester is the state of t in a test.
type tester struct {
	ctx        context.Context
	module     *eval.Module
	o          Options
	strategies *eval.Strategies
	read       map[string]bool // absolute paths of the files that playbooks have read
}

// methods are the functions of t. They are set in init, as their implementation
// refers to them.
var methods []*method

func init() {
	methods = []*method{
		{
			name: "t.eq", returns: "None", doc: "Fails unless both values are equal.",
			params: []param{
				{name: "got", doc: "Actual value.", position: true},
				{name: "want", doc: "Expected value.", position: true},
			},
			example: `t.eq(plan.service("web").replicas, 3)`, do: (*tester).eq,
		},
		{
			name: "t.ne", returns: "None", doc: "Fails if both values are equal.",
			params: []param{
				{name: "a", doc: "One value.", position: true},
				{name: "b", doc: "The other value.", position: true},
			},
			example: `t.ne(web.image, worker.image)`, do: (*tester).ne,
		},
		{
			name: "t.true", returns: "None", doc: "Fails unless a value is true.",
			params: []param{
				{name: "cond", doc: "Value that should be true.", position: true},
				{name: "message", text: `""`, doc: "Error if it isn't.", position: true},
			},
			example: `t.true(web.read_only, "web must not write")`, do: (*tester).true,
		},
		{
			name: "t.contains", returns: "None", doc: "Fails unless one is in all.",
			params: []param{
				{name: "all", doc: "A list, dict or string.", position: true},
				{name: "one", doc: "Value that should be in it.", position: true},
			},
			example: `t.contains(web.env, "PORT")`, do: (*tester).contains,
		},
		{
			name: "t.fails", returns: "str, the error", doc: "Fails unless a function fails.",
			params: []param{
				{name: "fn", doc: "A function without arguments.", position: true},
				{name: "regex", text: `""`, doc: "Regular expression that the error must match.", position: true},
			},
			example: `t.fails(lambda: t.plan("web.star", params = {"port": 0}), "port")`, do: (*tester).fails,
		},
		planMethod, simulateMethod, forAllMethod, intsMethod, stringsMethod, listsMethod,
	}
}

func init() {
	forAllMethod.do = (*tester).forAll
	intsMethod.do = (*tester).ints
	stringsMethod.do = (*tester).strings
	listsMethod.do = (*tester).lists
}

func newT(t *tester) starlark.Value {
	members := starlark.StringDict{}
	for _, m := range methods {
		members[strings.TrimPrefix(m.name, "t.")] = m.builtin(t)
	}
	return builtins.NewModule("t", members)
}

func (*tester) eq(c *call) (starlark.Value, error) {
	same, err := starlark.Equal(c.value("got"), c.value("want"))
	if err == nil && !same {
		err = fmt.Errorf("t.eq: got %s, want %s", c.value("got"), c.value("want"))
	}
	return nil, err
}

func (*tester) ne(c *call) (starlark.Value, error) {
	same, err := starlark.Equal(c.value("a"), c.value("b"))
	if err == nil && same {
		err = fmt.Errorf("t.ne: both are %s", c.value("a"))
	}
	return nil, err
}

func (*tester) true(c *call) (starlark.Value, error) {
	message, err := c.text("message")
	if err != nil || bool(c.value("cond").Truth()) {
		return nil, err
	}
	message = cmp.Or(message, fmt.Sprintf("got %s", c.value("cond")))
	return nil, errors.New("t.true: " + message)
}

func (*tester) contains(c *call) (starlark.Value, error) {
	in, err := starlark.Binary(syntax.IN, c.value("one"), c.value("all"))
	if err == nil && !in.Truth() {
		err = fmt.Errorf("t.contains: %s is not in %s", c.value("one"), c.value("all"))
	}
	return nil, err
}

func (t *tester) fails(c *call) (starlark.Value, error) {
	fn, ok := c.value("fn").(starlark.Callable)
	if !ok {
		return nil, c.errorf("fn", "must be a function, not %s", show(c.value("fn")))
	}
	pattern, err := c.text("regex")
	if err != nil {
		return nil, err
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, c.errorf("regex", "is not a regular expression: %v", err)
	}
	message := t.module.Attempt(c.thread, fn)
	switch {
	case message == "":
		return nil, errors.New("t.fails: the function didn't fail")
	case !re.MatchString(message):
		return nil, fmt.Errorf("t.fails: the error doesn't match %q: %s", pattern, message)
	}
	return starlark.String(message), nil
}
