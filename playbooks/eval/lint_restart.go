package eval

import (
	"time"

	"go.starlark.net/syntax"

	"orch/builtins"
)

// voidAttempts checks the max_attempts of a restart() whose arguments are literals.
func voidAttempts(call *syntax.CallExpr) []Diagnostic {
	if fn, ok := call.Fn.(*syntax.Ident); !ok || fn.Name != "restart" {
		return nil
	}
	window := argument(call, "window", keywordOnly)
	attempts, ok := argument(call, "max_attempts", keywordOnly).(*syntax.Literal)
	if window == nil || !ok {
		return nil
	}
	n, ok := attempts.Value.(int64)
	known := ok
	duration := func(name, otherwise string) time.Duration {
		text := otherwise
		if e := argument(call, name, keywordOnly); e != nil {
			text, ok = literalText(e)
			known = known && ok
		}
		d, err := time.ParseDuration(text)
		known = known && err == nil
		return d
	}
	why := builtins.WhyAttemptsUnreachable(duration("delay", "1s"), duration("max_delay", "1m"), duration("window", ""), int(n))
	if !known || why == "" {
		return nil
	}
	return []Diagnostic{warning(syntax.Start(window), "max-attempts", "%s", why)}
}
