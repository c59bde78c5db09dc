// Command dashboard shows the metrics that Telegraf writes to an InfluxDB 1.x:
// CPU over time, memory and load, on a page that updates itself. The demo uses it
// where Chronograf's image is unavailable, and queries it through the same API. It
// is a static binary without state, and the page loads nothing from other servers.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// version is that of the dashboard, which is independent of orch's.
const version = "1.0"

func main() {
	listen := flag.String("listen", cmp.Or(os.Getenv("LISTEN"), ":8888"), "address to serve on (env LISTEN)")
	influx := flag.String("influxdb", cmp.Or(os.Getenv("INFLUXDB_URL"), "http://127.0.0.1:8086"),
		"InfluxDB 1.x to query (env INFLUXDB_URL)")
	database := flag.String("database", cmp.Or(os.Getenv("INFLUXDB_DB"), "telegraf"),
		"database that Telegraf writes to (env INFLUXDB_DB)")
	showVersion := flag.Bool("version", false, "print the version and exit")
	flag.Parse()
	if *showVersion {
		fmt.Println("orch dashboard", version)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	source := &Influx{URL: *influx, Database: *database}
	if err := serve(ctx, *listen, source); err != nil {
		slog.Error("cannot serve the dashboard", "listen", *listen, "err", err)
		os.Exit(1)
	}
}

// serve listens until ctx ends, and then shuts down gracefully.
func serve(ctx context.Context, listen string, source *Influx) error {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	srv := &http.Server{Handler: handler(source), ReadHeaderTimeout: 5 * time.Second}
	slog.Info("the dashboard serves", "listen", l.Addr().String(), "influxdb", source.URL)
	done := make(chan error, 1)
	go func() {
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		done <- srv.Shutdown(grace)
	}()
	if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return <-done
}
