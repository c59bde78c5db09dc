package draft

import (
	"fmt"

	"orch/engine/api"
)

// imageDefaults returns notes on the services that leave their health check to their image.
func imageDefaults(services []*api.ServiceSpec, image *api.ImageDigest) []string {
	var all []string
	for _, svc := range services {
		if image.GetHealth() != nil && svc.Task.Health == nil && svc.Mode != api.ModeJob {
			all = append(all, fmt.Sprintf("%s is ready once the image's health check succeeds: %s",
				svc.Name, api.CheckCommand(image.Health)))
		}
	}
	return all
}

// notesOnDefaults returns the imageDefaults of a resolved image, from the first node with that very image that has any.
func notesOnDefaults(use *imageUse, resolved string, answers []imageAnswer) []string {
	for _, a := range answers {
		hasImage := a.isLocal() || resolved == use.image+"@"+a.image.GetDigest()
		if notes := imageDefaults(use.programs, a.image); hasImage && notes != nil {
			return notes
		}
	}
	return nil
}
