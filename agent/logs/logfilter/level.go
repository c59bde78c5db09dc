package logfilter

import (
	"bytes"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Level is the severity of a line. Higher ones are more severe.
type Level int

// The levels of lines.
const (
	Unknown Level = iota
	Debug
	Info
	Warn
	Error
)

// levels has the levels by the names that programs give them, in lower case: those of syslog, Python, Java, Go and
// PostgreSQL, the letters of klog, and the numbers of bunyan and pino.
var levels = map[string]Level{
	api.LevelDebug: Debug, "trace": Debug, "verbose": Debug, "fine": Debug, "dbg": Debug, "10": Debug, "20": Debug,
	api.LevelInfo: Info, "notice": Info, "information": Info, "inf": Info, "log": Info, "i": Info, "30": Info,
	api.LevelWarn: Warn, "warning": Warn, "wrn": Warn, "w": Warn, "40": Warn,
	api.LevelError: Error, "err": Error, "severe": Error, "critical": Error, "crit": Error, "fatal": Error,
	"panic": Error, "alert": Error, "emerg": Error, "emergency": Error, "e": Error, "f": Error,
	"50": Error, "60": Error,
}

const (
	words   = `trace|debug|dbg|info|inf|notice|warning|warn|wrn|error|err|severe|critical|crit|fatal|panic|alert|emerg`
	capital = `TRACE|DEBUG|DBG|INFO|INF|NOTICE|LOG|WARNING|WARN|WRN|` +
		`ERROR|ERR|SEVERE|CRITICAL|CRIT|FATAL|PANIC|ALERT|EMERG`
)

var (
	// keyed matches a field of JSON or logfmt: "level":"warn", severity=ERROR, level=40.
	keyed = lazyregexp.New(`(?i)\b(?:level|levelname|loglevel|log\.level|lvl|severity)"?\s*[=:]\s*"?([a-z]+|\d0\b)`)
	// klog matches the lines of Kubernetes' programs: W0102 15:04:05.000000.
	klog = lazyregexp.New(`^([IWEF])\d{4} \d\d:\d\d:\d\d`)
	// named matches a level that stands by itself near the start: [error], ERROR, warn:. In lower case, it needs
	// brackets or a colon, as it could be an ordinary word otherwise.
	named = lazyregexp.New(`\b(` + capital + `)\b|[\[<(](` + words + `)[\])>]|^(?:\S+ ){0,2}(` + words + `): `)
	// crashed matches the first line of a crash report.
	crashed = lazyregexp.New(`^(?:panic: |fatal error: |Traceback \(|Exception in thread |Segmentation fault)`)
	colors  = lazyregexp.New("\x1b\\[[0-9;]*m")
)

// near is the number of bytes at the start of a line among which a level stands by itself.
const near = 120

// LevelOf returns the level that a line has, in any of the usual formats, or Unknown.
func LevelOf(line []byte) Level {
	if bytes.IndexByte(line, 0x1b) >= 0 {
		line = colors.ReplaceAll(line, nil)
	}
	if m := klog.FindSubmatch(line); m != nil {
		return levels[strings.ToLower(string(m[1]))]
	}
	if crashed.Match(line) {
		return Error
	}
	if m := keyed.FindSubmatch(line); m != nil {
		if l := levels[strings.ToLower(string(m[1]))]; l != Unknown {
			return l
		}
	}
	if m := named.FindSubmatch(line[:min(near, len(line))]); m != nil {
		return levels[strings.ToLower(string(bytes.Join(m[1:], nil)))]
	}
	return Unknown
}
