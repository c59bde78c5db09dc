package clients

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"orch/internal/sizelimit"
	"orch/internal/textfile"
)

// Contexts that are given in a file or a variable. They are only read: a renewed certificate lasts for one command.

const (
	dataVariable = "ORCH_CONTEXT_DATA"
	dataContext  = "$" + dataVariable // the name of the context in it
)

// contextData is the value of dataVariable, or nil if that isn't set.
var contextData *string

// TakeContextData moves $ORCH_CONTEXT_DATA out of the environment, so that builds, the commands of secrets and other
// child processes don't inherit the key. A program calls it first.
func TakeContextData() {
	if data, ok := os.LookupEnv(dataVariable); ok {
		contextData = &data
		_ = os.Unsetenv(dataVariable) // the name is valid
	}
}

// IsContextNamed reports whether the flag or a variable selects the context, as opposed to the saved default.
func IsContextNamed() bool {
	name, _ := selectedContext() // after an error, the command connects to no cluster
	return name != ""
}

// selectedContext returns the context that the flag or a variable selects, or "" if none does.
func selectedContext() (string, error) {
	name, from := contextFlag, "--context"
	if name == "" {
		name, from = os.Getenv("ORCH_CONTEXT"), "ORCH_CONTEXT"
	}
	hasData := contextData != nil && strings.TrimSpace(*contextData) != ""
	switch {
	case isContent(name):
		return "", fmt.Errorf("%s takes the name or the file of a context: put its content into %s", from, dataVariable)
	case contextFlag != "": // the flag wins over both variables
		return name, nil
	case contextData == nil:
		return name, nil
	case name != "" && !hasData: // an empty variable doesn't contradict ORCH_CONTEXT
		return name, nil
	case name != "":
		return "", fmt.Errorf("both ORCH_CONTEXT and %s are set: unset one, or pass --context", dataVariable)
	case !hasData: // the command would go to another cluster, or start one
		return "", fmt.Errorf("%s is set but empty, as in a CI job that has no access to the secret: "+
			"fill it in, or unset it", dataVariable)
	}
	return dataContext, nil
}

// isContent reports whether a name or a path is really the content of a context, which no message may repeat.
func isContent(name string) bool {
	const longestPath = 1024 // a context's certificates alone are longer
	return len(name) > longestPath || strings.Contains(name, "PRIVATE KEY")
}

// IsGivenContext reports whether a name stands for a file or the variable, and not for a saved context. A file has a
// slash, or ends with .json and isn't also the name of a saved context.
func IsGivenContext(name string) bool {
	switch {
	case strings.HasPrefix(name, "ssh://"):
		return false
	case name == dataContext, strings.Contains(name, "/"):
		return true
	case !strings.HasSuffix(name, ".json"):
		return false
	}
	path, err := contextPath(name)
	if err == nil {
		_, err = os.Stat(path)
	}
	return err != nil
}

// contextFiles has a func() (*Context, error) for each path, so that a pipe is read only once.
var contextFiles sync.Map

// readGivenContext returns the context for which IsGivenContext holds.
func readGivenContext(name string) (*Context, error) {
	if name == dataContext && contextData != nil {
		return ParseContext(dataVariable, []byte(*contextData))
	}
	read, _ := contextFiles.LoadOrStore(name, sync.OnceValues(func() (*Context, error) {
		return ReadContextFile(name)
	}))
	return read.(func() (*Context, error))()
}

// ReadContextFile returns the context in a file that `orch operator add` wrote.
func ReadContextFile(path string) (*Context, error) {
	if isContent(path) {
		return nil, errors.New("this is the content of a context, not its file: pass - and pipe it to standard input")
	}
	b, err := sizelimit.Text.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the context: %w", err)
	}
	return ParseContext(path, b)
}

// ParseContext parses what `orch operator add` wrote, or base64 of it. Errors name the source. They leave out the
// parsers' messages, which quote the input.
func ParseContext(source string, data []byte) (*Context, error) {
	data, _ = textfile.Lenient(data) // what it refuses is no JSON either
	encoded := strings.TrimRight(strings.Join(strings.Fields(string(data)), ""), "=")
	if decoded, err := base64.RawStdEncoding.DecodeString(encoded); err == nil {
		data, _ = textfile.Lenient(decoded)
	}
	c := &Context{}
	if err := json.Unmarshal(data, c); err != nil || c.Key == "" || c.SSH != "" {
		return nil, fmt.Errorf("%s is not a context: it has to be a file that `orch operator add` wrote, "+
			"or base64 of it", source)
	}
	_, badCredentials := c.ParseCredentials()
	if _, badKey := parseKeyPEM(c.Key); badCredentials != nil || badKey != nil {
		return nil, fmt.Errorf("%s is corrupt: copy the file that `orch operator add` wrote again", source)
	}
	return c, nil
}
