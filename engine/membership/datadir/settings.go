package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// Settings are an operator's settings for this host, which its daemon uses at each start.
type Settings struct {
	Listen    string `json:"listen,omitempty"`    // host:port of its engine, if the host is or becomes one
	Advertise string `json:"advertise,omitempty"` // host:port where others reach it
	// Guessed means that orch has guessed Advertise, and may guess again. Older versions don't record that, so their
	// addresses count as chosen.
	Guessed bool   `json:"guessed,omitempty"`
	Link    string `json:"link,omitempty"`     // the network interface that had the address; "": none ever had it
	StandIn bool   `json:"stand_in,omitempty"` // the guess is from another link, as Link had no address
	Moved   bool   `json:"moved,omitempty"`    // Advertise has changed at some time
	// Alone means that the other engines are lost. They are removed once this one leads.
	Alone bool `json:"alone,omitempty"`
}

// Settings returns the stored settings.
func (f *Folder) Settings() (Settings, error) {
	var s Settings
	b, err := os.ReadFile(f.path("host.json"))
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	if err != nil {
		return s, fmt.Errorf("cannot read this host's settings in %s: %w", f.path("host.json"), err)
	}
	return s, nil
}

// SetSettings stores the settings.
func (f *Folder) SetSettings(s Settings) error {
	return f.writeJSON("host.json", s, "write this host's settings")
}

// UpdateSettings changes the stored settings. Concurrent updates don't overwrite each other.
func (f *Folder) UpdateSettings(change func(*Settings)) error {
	f.updating.Lock()
	defer f.updating.Unlock()
	before, err := f.Settings()
	if err != nil {
		return err
	}
	after := before
	change(&after)
	if after == before {
		return nil
	}
	return f.SetSettings(after)
}
