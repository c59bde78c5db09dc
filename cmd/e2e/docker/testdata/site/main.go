// Command site is a web server whose page names a script that only its own version, $VERSION, has.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
)

func main() {
	script := "/assets/app-" + os.Getenv("VERSION") + ".js"
	http.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, script) })
	http.HandleFunc(script, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "run()") })
	log.Fatal(http.ListenAndServe(":8000", nil))
}
