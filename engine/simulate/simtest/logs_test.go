package simtest_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

var (
	logsDir     = flag.String("logs", "", "save the commands of each script and transcript in this `folder`")
	scriptCount = flag.Int("scripts", 20, "how many scripts TestLogsRepeat plays")
)

// The same script always leads to the same commands. With -logs, the test saves them instead, and `make compare` holds
// them against those of another commit.
func TestLogsRepeat(t *testing.T) {
	for seed := range *scriptCount {
		kind := scriptKinds[seed%len(scriptKinds)]
		t.Run(fmt.Sprintf("%04d-%s", seed, kind.name), func(t *testing.T) {
			log := kind.logOf(t, seed)
			if *logsDir != "" {
				log.save(t)
				return
			}
			require.Equal(t, log.String(), kind.logOf(t, seed).String())
		})
	}
}

// scriptKind is a family of random scripts.
type scriptKind struct {
	name     string
	newWorld func() *simulate.World
	play     func(*rapid.T, *simulate.World)
}

var scriptKinds = []scriptKind{
	{"services", simtest.New, func(t *rapid.T, w *simulate.World) {
		w.Break("bad", "it broke", -1, -1)
		for range 40 {
			require.NoError(t, simtest.RandomEvent(t, w))
			require.NoError(t, w.Advance(simtest.Seconds.Draw(t, "wait").AsDuration()))
		}
	}},
	{"releases", simulate.New, func(t *rapid.T, w *simulate.World) {
		c := begin(t, w, false)
		c.play(reshaping)
		c.play(harmless, reshaping)
	}},
	{"losses", simulate.New, func(t *rapid.T, w *simulate.World) {
		c := begin(t, w, rapid.Bool().Draw(t, "unowned"))
		c.play(harmless, harmful, reshaping)
		c.resolve()
		c.expire()
	}},
	{"restores", simulate.New, func(t *rapid.T, w *simulate.World) { playRestores(t, w).resolve() }},
	{"upgrade", func() *simulate.World { return simulate.NewOlder(10) }, func(t *rapid.T, w *simulate.World) {
		c := begin(t, w, false)
		c.run(time.Minute, 0)
		c.check(c.Upgrade())
		c.play(harmless)
		c.finish()
	}},
}

// logOf plays the script with a seed.
func (k scriptKind) logOf(t *testing.T, seed int) *commandLog {
	var log *commandLog
	attempts := 0
	rapid.Custom(func(draws *rapid.T) bool {
		// Example hides a failure, and tries another script instead.
		attempts++
		require.Equal(t, 1, attempts, "the script has broken a rule or panicked, after these commands:\n%s", log)

		w := k.newWorld()
		log = recordCommands(w)
		k.play(draws, w)
		return true
	}).Example(seed)
	return log
}

// commandLog has a line of JSON for each command that was proposed in a world.
type commandLog struct{ bytes.Buffer }

func recordCommands(w *simulate.World) *commandLog {
	log := &commandLog{}
	w.Proposed = func(c *api.Command) {
		text, err := protojson.Marshal(c)
		if err == nil {
			err = json.Compact(&log.Buffer, text) // protojson varies its spaces from one build to the next
		}
		if err != nil {
			panic(err)
		}
		log.WriteByte('\n')
	}
	return log
}

// save writes the log to a file that is named after the test.
func (l *commandLog) save(t *testing.T) {
	file := filepath.Join(*logsDir, t.Name())
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, l.Bytes(), 0o644))
}
