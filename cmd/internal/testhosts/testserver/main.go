// Command testserver is the program in test images: an HTTP server on $PORT
// (8888 unless set) that identifies itself.
//
//	/health  200, or 503 while $UNHEALTHY is set
//	/        hostname and $TAG, a line each
//	/ask?url=URL       the response to a GET of URL, on a new connection
//	/env?name=NAME     a variable of its environment
//	/file?path=PATH    the content of a file, after appending the parameter add
//	/lookup?name=NAME  the addresses of a name, a line each
//	/take              the size of the request's body, in bytes
//
// It also answers datagrams to that port with hostname and $TAG.
//
// With the arguments "capture LINK PATTERN" it counts frames instead, and with "echo TEXT" it prints the text.
// With "fail TEXT" it prints the text as an error, and exits with 1.
// With "get URL" it is a health check, which exits with 0 if the response is 200.
// With "migrate PATH VERSION" it writes the version to the file, and fails if that has a later one.
//
// It misbehaves as the file $FAULT_FILE says, or else $FAULT:
//
//	errors       it responds with 500, except to /health
//	unhealthy    it responds with 500 to /health, too
//	maintenance  it responds with 503 and Retry-After
//	hang         it doesn't respond
//	busy         it responds, except to /health
//	workers      it keeps running processes with 32 MiB and 32 threads, and responds with 500 while they fail
//	crash        it exits with 1
//	flaky        it exits with 1 after 10 seconds
//	journal      it keeps appending to /data/journal, and exits with 1 if it can't
//
// It listens only on $LISTEN_IP if that is set.
// It prints $GREETING at its start. It exits on SIGTERM, or $GRACE (such as 2s) later if that is set.
package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	if len(os.Args) == 2 && os.Args[1] == "work" {
		work()
		return
	}
	if len(os.Args) == 4 && os.Args[1] == "capture" {
		capture(os.Args[2], os.Args[3])
		return
	}
	if len(os.Args) == 3 && os.Args[1] == "echo" {
		fmt.Println(os.Args[2])
		return
	}
	if len(os.Args) == 3 && os.Args[1] == "fail" {
		fmt.Fprintln(os.Stderr, os.Args[2])
		os.Exit(1)
	}
	if len(os.Args) == 3 && os.Args[1] == "get" {
		if a, err := http.Get(os.Args[2]); err != nil || a.StatusCode != http.StatusOK {
			log.Fatal(a, err)
		}
		return
	}
	if len(os.Args) == 4 && os.Args[1] == "migrate" {
		if err := migrate(os.Args[2], os.Args[3]); err != nil {
			log.Fatal(err)
		}
		return
	}
	http.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) {
		if os.Getenv("UNHEALTHY") != "" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/ask", ask)
	http.HandleFunc("/client", func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, r.RemoteAddr) })
	http.HandleFunc("/env", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, os.Getenv(r.FormValue("name")))
	})
	http.HandleFunc("/file", file)
	http.HandleFunc("/lookup", lookup)
	http.HandleFunc("/take", func(w http.ResponseWriter, r *http.Request) {
		n, err := io.Copy(io.Discard, r.Body)
		fmt.Fprintln(w, n, err)
	})
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		host, _ := os.Hostname()
		fmt.Fprintf(w, "%s\n%s\n", host, os.Getenv("TAG"))
	})
	if greeting := os.Getenv("GREETING"); greeting != "" {
		fmt.Println(greeting)
	}
	grace, _ := time.ParseDuration(os.Getenv("GRACE"))
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, os.Interrupt) // the first process of a container ignores them by default
	go func() {
		<-stop
		time.AfterFunc(grace, func() { os.Exit(0) })
	}()
	at := os.Getenv("LISTEN_IP") + ":" + cmp.Or(os.Getenv("PORT"), "8888")
	go answerDatagrams(at)
	log.Fatal(http.ListenAndServe(at, withFaults(http.DefaultServeMux)))
}

// filler is the content of requests with send=N, which is at least N bytes long.
// Tests look for it in captured frames.
const filler = "plain as day "

func ask(w http.ResponseWriter, r *http.Request) {
	within := 10 * time.Second
	if d, err := time.ParseDuration(r.FormValue("within")); err == nil {
		within = d
	}
	// The dialer needs the timeout, too: a transport continues a dial for later requests.
	dial := (&net.Dialer{Timeout: within}).DialContext
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: within}
	var a *http.Response
	var err error
	if n, _ := strconv.Atoi(r.FormValue("send")); n > 0 {
		body := strings.Repeat(filler, n/len(filler)+1)
		a, err = client.Post(r.FormValue("url"), "text/plain", strings.NewReader(body))
	} else {
		a, err = client.Get(r.FormValue("url"))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer a.Body.Close()
	w.WriteHeader(a.StatusCode)
	_, _ = io.Copy(w, a.Body)
}

func lookup(w http.ResponseWriter, r *http.Request) {
	all, err := net.DefaultResolver.LookupHost(r.Context(), r.FormValue("name"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	for _, a := range all {
		fmt.Fprintln(w, a)
	}
}

func answerDatagrams(at string) {
	c, err := net.ListenPacket("udp", at)
	if err != nil {
		log.Fatal(err)
	}
	host, _ := os.Hostname()
	for b := make([]byte, 1500); ; {
		n, from, err := c.ReadFrom(b)
		if err != nil {
			log.Fatal(err)
		}
		reply := host + "\n" + os.Getenv("TAG") + "\n"
		if string(b[:n]) == "client" {
			reply = from.String() + "\n"
		}
		_, _ = c.WriteTo([]byte(reply), from) // lost, as any datagram may be
	}
}
