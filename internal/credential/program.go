package credential

import (
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// FindInVariable returns the credentials in an environment variable: those within its value, and the whole value if
// the name says that it is one.
func FindInVariable(name, value string) []string {
	found := Find("", value)
	isWorkingDirectory := name == "PWD" || name == "OLDPWD"
	if !isWorkingDirectory && isCredential(name, value) {
		found = append(found, value)
	}
	return found
}

// FindInCommand returns the credentials in the arguments of a command, any of which may be a shell script.
func FindInCommand(args []string) []string {
	found := Find("", strings.Join(args, " "))
	for i, arg := range args {
		// Find would end these values at a space or a semicolon.
		name, value, _ := strings.Cut(arg, "=")
		if isFlag(name) && isCredential(name, value) {
			found = append(found, value)
		}
		if i > 0 && isCredentialFlag(args[i-1], arg) {
			found = append(found, arg)
		}
		found = append(found, findAfterFlags(arg)...)
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// findAfterFlags returns the credentials that a space separates from their flags in a script.
func findAfterFlags(script string) (found []string) {
	for start, word := range words(script) {
		after := script[start+len(word):]
		if word[0] != '-' || !strings.HasPrefix(after, " ") {
			continue
		}
		after = strings.TrimLeft(after[:min(len(after), maxContext)], " ")
		if value := firstWord(after); isCredentialFlag(word, value) { // Find reads the values in quotes
			found = append(found, value)
		}
	}
	return found
}

var flagName = lazyregexp.New(`^-[\w.-]+$`)

func isFlag(arg string) bool { return flagName.MatchString(arg) }

// switchFlag matches the flags that take no value although they are named like a credential, such as --no-password.
var switchFlag = lazyregexp.New(`^--?(no|skip|ask|prompt|allow|use|with|without|enable|disable|generate)-`)

// isCredentialFlag reports whether an argument is a flag, and the next one is a credential that belongs to it.
func isCredentialFlag(arg, next string) bool {
	if !isFlag(arg) || switchFlag.MatchString(arg) {
		return false
	}
	return !strings.HasPrefix(next, "-") && isCredential(arg, next)
}

// isCredential reports whether the whole value of a setting seems to be a credential.
func isCredential(name, value string) bool {
	switch classify(name) {
	case likely:
		return !isHarmless(value)
	case possible:
		return looksRandom(value) && !isHarmless(value)
	}
	return false
}
