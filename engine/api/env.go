package api

import "strings"

// EnvName returns name in the form for names of environment variables.
func EnvName(name string) string {
	return strings.Map(func(c rune) rune {
		isLetter := c >= 'A' && c <= 'Z'
		isDigit := c >= '0' && c <= '9'
		if isLetter || isDigit {
			return c
		}
		return '_'
	}, strings.ToUpper(name))
}
