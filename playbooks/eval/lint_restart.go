package eval

import (
	"time"

	"go.starlark.net/syntax"

	"orch/builtins"
)

// lintMaxAttempts checks the max_attempts of a restart() whose arguments are literals.
func lintMaxAttempts(call *syntax.CallExpr) []Diagnostic {
	if fn, ok := call.Fn.(*syntax.Ident); !ok || fn.Name != "restart" {
		return nil
	}
	window := argument(call, "window", keywordOnly)
	attempts, ok := argument(call, "max_attempts", keywordOnly).(*syntax.Literal)
	if window == nil || !ok {
		return nil
	}
	n, isInt := attempts.Value.(int64)
	if !isInt {
		return nil
	}
	delay, hasDelay := literalDuration(call, "delay", time.Second)
	maxDelay, hasMaxDelay := literalDuration(call, "max_delay", time.Minute)
	period, hasPeriod := literalDuration(call, "window", 0)
	if !hasDelay || !hasMaxDelay || !hasPeriod {
		return nil // only an evaluation can tell
	}
	why := builtins.WhyAttemptsUnreachable(delay, maxDelay, period, int(n))
	if why == "" {
		return nil
	}
	return []Diagnostic{warning(syntax.Start(window), "max-attempts", "%s", why)}
}

// literalDuration returns an argument of a call, or its default. isKnown is false if it is not a valid literal.
func literalDuration(call *syntax.CallExpr, name string, byDefault time.Duration) (d time.Duration, isKnown bool) {
	arg := argument(call, name, keywordOnly)
	if arg == nil {
		return byDefault, true
	}
	text, isLiteral := literalText(arg)
	d, err := time.ParseDuration(text)
	return d, isLiteral && err == nil
}
