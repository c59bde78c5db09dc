package compose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mattn/go-shellwords"
)

// command returns the words of a command, or nil if it has none.
func (im *importer) command(at []string, v any) node {
	words, isList := v.([]any)
	if !isList {
		split, err := im.splitCommand(at, scalar(v))
		if err != nil {
			im.problem(at, "%s can't be split into words: check its quotes, parentheses and backslashes, also in the "+
				"values of its variables, or write it as a list", shown(at))
		}
		for _, w := range split {
			words = append(words, w)
		}
	}
	if len(words) == 0 {
		return nil
	}
	return im.commandList(at, words)
}

// commandList returns the list for a command.
func (im *importer) commandList(at []string, words []any) list {
	return texts(im.steps.commandWords(at, words))
}

// commandWords returns the words of a command with secrets instead of passwords.
func (im *importer) commandWords(_ []string, words []any) []text {
	all := make([]text, len(words))
	for i, w := range words {
		all[i] = im.hideKnownPasswords(scalar(w))
	}
	return all
}

// splitCommand returns the words that Compose makes of a line. It splits after substitution, so spaces, quotes and
// backslashes in values count. A variable stays where that makes no difference. Otherwise it is substituted, and each
// word that takes something from a secret becomes a secret of its own.
//
// The parser is compose-go's (ShellCommand in types/command.go), and go.mod has the version that Compose is built with:
// later ones read \n and \t differently.
func (im *importer) splitCommand(at []string, line text) ([]text, error) {
	line = im.hideKnownPasswords(line)
	for _, r := range string(line) {
		if IsUse(r) {
			im.vars.uses[UseIndex(r)].isSplit = true
		}
	}
	composeWords, err := shellwords.Parse(im.filledByCompose(line))
	if err != nil {
		return nil, err
	}
	if words := wordsWithUses(line); slices.EqualFunc(words, composeWords, im.yields) {
		return words, nil
	}
	return im.steps.splitValues(at, line, composeWords), nil
}

// wordsWithUses splits a line without filling in its variables. It returns nil if that fails, as when only a value
// closes a quote.
func wordsWithUses(line text) (words []text) {
	parsed, _ := shellwords.Parse(string(line))
	for _, w := range parsed {
		words = append(words, text(w))
	}
	return words
}

// splitValues returns the words of a line whose values affect how it is split, as with FLAGS="-a -b". It can't simply
// return composeWords, because those show the values of secrets.
func (im *importer) splitValues(at []string, line text, composeWords []string) []text {
	candidates := wordsWithUses(im.withoutParams(at, line))
	words := make([]text, len(composeWords))
	for i, wanted := range composeWords {
		fits := func(candidate text) bool { return im.yields(candidate, wanted) }
		if len(candidates) == len(composeWords) && fits(candidates[i]) {
			words[i] = candidates[i]
		} else if shifted := slices.IndexFunc(candidates, fits); shifted >= 0 {
			words[i] = candidates[shifted] // a secret has become several words, or none
		} else {
			words[i] = im.secretWord(at, i, wanted)
		}
	}
	return words
}

// yields reports whether a word of the playbook becomes exactly wanted once its variables are filled in. Unlike
// Compose, orch drops the newlines at the end of a secret.
func (im *importer) yields(word text, wanted string) bool {
	var b strings.Builder
	for _, r := range string(word) {
		value := im.filledByCompose(text(r))
		if u := im.vars.only(text(r)); u != nil && u.v.secret != nil {
			value = strings.TrimRight(value, "\r\n")
		}
		b.WriteString(value)
	}
	return b.String() == wanted
}

// filledByCompose returns t with the values of the variables that have one. The other uses stay.
func (im *importer) filledByCompose(t text) string {
	var b strings.Builder
	for _, r := range string(t) {
		value, known := im.vars.resolve(text(r))
		if !known || im.vars.hasTaskAttribute(text(r)) {
			value = string(r)
		}
		b.WriteString(value)
	}
	return b.String()
}

// withoutParams returns t with the values of the variables that have one and aren't secrets.
func (im *importer) withoutParams(at []string, t text) text {
	var b strings.Builder
	for _, r := range string(t) {
		u := im.vars.only(text(r))
		isParam := u != nil && u.v.secret == nil
		hasValue := im.filledByCompose(text(r)) != string(r)
		if isParam && hasValue {
			b.WriteString(im.substitute(at, text(r)))
		} else {
			b.WriteRune(r)
		}
	}
	return text(b.String())
}

// secretWord returns word i of a command as a secret, or as several if variables without a value are in it.
func (im *importer) secretWord(at []string, i int, word string) (t text) {
	im.note(at, "Compose splits a command after it fills in secrets, and the value of one has spaces, quotes or "+
		"backslashes, so the words that come from it are secrets of their own; write the command as a list to avoid "+
		"that")
	name := fmt.Sprintf("%s_%s_%d", at[1], lastKey(at), i+1) // such as web_command_3
	for word != "" {
		piece, canBeSecret := firstPiece(word)
		word = word[len(piece):]
		if canBeSecret {
			t += im.secretText(im.literalSecret(name, piece, im.place(at)))
			name += "_more"
		} else {
			t += text(piece)
		}
	}
	return t
}

// firstPiece returns the longest start of a word that a secret can hold: it has no use, and no trailing newline, which
// orch would drop. If the word starts with one of those, it returns only that character.
func firstPiece(word string) (piece string, canBeSecret bool) {
	piece = word
	if end := strings.IndexFunc(word, IsUse); end >= 0 {
		piece = word[:end]
	}
	piece = strings.TrimRight(piece, "\r\n")
	if piece == "" {
		return string([]rune(word)[0]), false
	}
	return piece, true
}

// readEmptyEntrypoint reads an empty entrypoint, which removes that of the image. An empty command needs nothing:
// Docker runs the image's command then, as if there were none (merge in moby's daemon/commit.go).
func (im *importer) readEmptyEntrypoint(s *service) {
	isEmpty := s.keys["entrypoint"] != nil && s.args["entrypoint"] == nil
	if !isEmpty {
		return
	}
	if s.args["command"] != nil { // as the entrypoint, it replaces the image's
		s.args["entrypoint"] = s.args["command"]
		delete(s.args, "command")
	} else {
		im.refuse(below(s.path, "entrypoint"), "an empty entrypoint makes Docker run the image's command without the "+
			"image's entrypoint, but orch would run both: write the program as entrypoint")
	}
}
