package cli

import (
	"slices"
	"strings"
)

// DockerCommands lists commands of Docker with orch's equivalent. Words in capitals are placeholders. Where a command
// has several rows, the row with the most flags in common with the typed command counts.
var DockerCommands = [][2]string{
	{"swarm init", "orch cluster init"},
	{"swarm init --advertise-addr ADDRESS", "orch cluster init --advertise ADDRESS"},
	{"swarm join HOST", "orch join --token TOKEN HOST"},
	{"swarm join-token worker", "orch cluster token worker"},
	{"swarm join-token manager", "orch cluster token engine"},
	{"swarm leave", "orch cluster leave"},
	{"swarm update --autolock", "orch cluster autolock on"},
	{"swarm unlock", "orch cluster unlock"},
	{"swarm unlock-key", "orch cluster unlock-key"},
	{"swarm ca --rotate", "orch cluster ca rotate"},
	{"info", "orch cluster info"},
	{"node ls", "orch node ls"},
	{"node update --availability drain NODE", "orch node drain NODE"},
	{"node update --availability pause NODE", "orch node pause NODE"},
	{"node update --availability active NODE", "orch node activate NODE"},
	{"node update --label-add KEY=VALUE NODE", "orch node label NODE KEY=VALUE"},
	{"node update --label-rm KEY NODE", "orch node label NODE KEY-"},
	{"node update --role manager NODE", "orch node promote NODE"},
	{"node update --role worker NODE", "orch node demote NODE"},
	{"stack deploy -c FILE STACK", "orch deploy PLAYBOOK  # which declares the stack"},
	{"stack deploy --compose-file FILE STACK", "orch deploy PLAYBOOK  # which declares the stack"},
	{"stack services STACK", "orch service ls STACK"},
	{"stack config -c FILE", "orch eval PLAYBOOK"},
	{"stack rm STACK", "orch stack rm STACK"},
	{"service create --name NAME IMAGE", "orch service create --name NAME IMAGE"},
	{"service update --image IMAGE SERVICE", "orch service update STACK/SERVICE --image IMAGE"},
	{"service update --replicas N SERVICE", "orch service scale STACK/SERVICE=N"},
	{"service update --force SERVICE", "orch service restart STACK/SERVICE"},
	{"service update --rollback SERVICE", "orch stack rollback STACK"},
	{"service rollback SERVICE", "orch service rollback STACK/SERVICE"},
	{"service rm SERVICE", "orch service rm STACK/SERVICE"},
	{"service scale SERVICE=N", "orch service scale STACK/SERVICE=N"},
	{"service ps SERVICE", "orch ps STACK/SERVICE"},
	{"service logs -f SERVICE", "orch logs -f STACK/SERVICE"},
	{"config ls", "orch config ls"},
	{"config create NAME FILE", "orch doc config"},
	{"secret create NAME FILE", "orch secret create NAME FILE"},
	{"volume create NAME", "orch doc volume"},
	{"network create NAME", "orch doc network"},
	{"run --rm IMAGE COMMAND", "orch run-once IMAGE COMMAND"},
	{"run -d --name NAME IMAGE", "orch service create --name NAME IMAGE"},
	{"run -p PORTS IMAGE", "orch service create -p PORTS IMAGE"},
	{"run -v VOLUME IMAGE", "orch service create -v VOLUME IMAGE"},
	{"run -e NAME=VALUE IMAGE", "orch service create -e NAME=VALUE IMAGE"},
	{"compose up", "orch run docker-compose.yml"},
	{"compose config", "orch import compose  # the playbook that a Compose file stands for"},
	{"compose down", "orch stack stop STACK"},
	{"compose run SERVICE COMMAND", "orch console STACK/SERVICE COMMAND"},
	{"container ls", "orch ps"},
	{"stats CONTAINER", "orch top STACK/SERVICE"},
	{"exec -it CONTAINER COMMAND", "orch exec -it STACK/SERVICE COMMAND"},
	{"cp CONTAINER:PATH PATH", "orch cp STACK/SERVICE:PATH PATH"},
	{"inspect SERVICE", "orch service inspect STACK/SERVICE"},
	{"stop STACK", "orch stack stop STACK"},
	{"start STACK", "orch stack start STACK"},
	{"restart SERVICE", "orch service restart STACK/SERVICE"},
	{"rm STACK", "orch stack rm STACK"},
}

// FindDockerCommand returns the row of DockerCommands for a command, given as its operands and as the whole line that
// was typed, or nil. flag is set if orch has the command but not one of its flags; only rows with flags count then.
func FindDockerCommand(operands, typed []string, flag bool) (best []string) {
	var words []string
	for _, t := range typed {
		if name, value, ok := strings.Cut(t, "="); ok && strings.HasPrefix(t, "-") {
			words = append(words, name, value)
			continue
		}
		words = append(words, t)
	}
	bestFlags := -1
	for i, row := range DockerCommands {
		command, flags := SplitDockerCommand(row[0])
		isSameCommand := len(operands) >= len(command) && slices.Equal(operands[:len(command)], command)
		if !isSameCommand {
			continue
		}
		if flag && len(flags) == 0 {
			continue
		}
		typedFlags := 0
		for _, f := range flags {
			if slices.Contains(words, f) {
				typedFlags++
			}
		}
		if typedFlags == len(flags) && typedFlags > bestFlags {
			bestFlags, best = typedFlags, DockerCommands[i][:]
		}
	}
	return best
}

// SplitDockerCommand splits the first column of a row into the command and its flags. Flags include their values,
// unless those are placeholders.
func SplitDockerCommand(text string) (command, flags []string) {
	for _, w := range strings.Fields(text) {
		isPlaceholder := strings.ToUpper(w) == w
		isFlagValue := len(flags) > 0 && strings.ToLower(w) == w // such as "drain" after --availability
		switch {
		case strings.HasPrefix(w, "-"), isFlagValue:
			flags = append(flags, w)
		case !isPlaceholder:
			command = append(command, w)
		}
	}
	return command, flags
}
