package main

import (
	"cmp"
	"log"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// lacksWorker is set while the last worker has failed.
var lacksWorker atomic.Bool

// fault returns how the program should misbehave at the moment.
func fault() string {
	text, _ := os.ReadFile(os.Getenv("FAULT_FILE")) // without the file, there is no fault
	return cmp.Or(string(text), os.Getenv("FAULT"))
}

// withFaults returns a handler that shows the current fault, and otherwise calls next.
func withFaults(next http.Handler) http.HandlerFunc {
	if os.Getenv("FAULT")+os.Getenv("FAULT_FILE") != "" {
		holdThreads(8) // Go reuses them, and would crash if it couldn't start one while a worker is at the limit
		go followFault()
	}
	return func(w http.ResponseWriter, r *http.Request) {
		switch f := fault(); {
		case r.URL.Path == "/health" && f == "busy":
			<-r.Context().Done()
		case r.URL.Path == "/health" && f != "unhealthy":
			next.ServeHTTP(w, r)
		case f == "errors", f == "unhealthy", lacksWorker.Load():
			w.WriteHeader(http.StatusInternalServerError)
		case f == "maintenance":
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusServiceUnavailable)
		case f == "hang":
			<-r.Context().Done()
		default:
			next.ServeHTTP(w, r)
		}
	}
}

// followFault carries out the faults that need no request.
func followFault() {
	began := time.Now()
	for tick := time.Tick(time.Second); ; <-tick {
		switch f := fault(); {
		case f == "crash", f == "flaky" && time.Since(began) > 10*time.Second:
			log.Fatal("crashed on purpose")
		case f == "workers":
			lacksWorker.Store(exec.Command(os.Args[0], "work").Run() != nil)
			<-tick // a worker takes much CPU time
		case f == "journal":
			if err := appendTo("/data/journal", strings.Repeat("x", 4096)); err != nil {
				log.Fatal(err)
			}
		}
	}
}

// work uses 32 MiB and 32 threads for a moment.
func work() {
	memory := make([]byte, 32<<20)
	for i := 0; i < len(memory); i += 4096 {
		memory[i] = 1
	}
	holdThreads(32)
}

// holdThreads returns once the process has had n more threads at the same time.
func holdThreads(n int) {
	var locked sync.WaitGroup
	locked.Add(n)
	for range n {
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		}()
	}
	locked.Wait()
}
