package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
)

// file appends the parameter add, if there is one, to the file at path, and returns the file's content.
func file(w http.ResponseWriter, r *http.Request) {
	if add := r.FormValue("add"); add != "" {
		if err := appendTo(r.FormValue("path"), add); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	content, err := os.ReadFile(r.FormValue("path"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	_, _ = w.Write(content) // the client may be gone
}

// migrate writes a schema's version to a file. Like real migration tools, it refuses a schema that is newer.
func migrate(path, version string) error {
	current, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if string(current) > version {
		return fmt.Errorf("unknown schema %s", current)
	}
	return os.WriteFile(path, []byte(version), 0o644)
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(text)
	return err
}
