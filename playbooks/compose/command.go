package compose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/mattn/go-shellwords"
)

// command returns the words of a command, or nil if it has none.
func (im *importer) command(s *service, at []string, v any) node {
	words, isList := v.([]any)
	if !isList {
		split, err := im.split(s, at, scalar(v))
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
	return im.words(s, words)
}

// words returns a command in which passwords are secrets.
func (im *importer) words(s *service, words []any) list {
	all := make([]text, len(words))
	for i, w := range words {
		all[i] = im.concealed(scalar(w))
	}
	if im.earlier(s.as) != nil {
		all = im.earlierWords(s, all)
	}
	return texts(all)
}

// split returns the words that Compose makes of a line. It splits after substitution, so spaces, quotes and backslashes
// in values count. A variable stays where that makes no difference. Otherwise it is substituted, and each word that
// takes something from a secret becomes a secret of its own.
//
// The parser is compose-go's (ShellCommand in types/command.go), and go.mod has the version that Compose is built with:
// later ones read \n and \t differently.
func (im *importer) split(s *service, at []string, line text) ([]text, error) {
	line = im.concealed(line)
	for _, r := range string(line) {
		if IsUse(r) {
			im.vars.uses[UseIndex(r)].isSplit = true
		}
	}
	want, err := shellwords.Parse(im.filled(line, false))
	if err != nil {
		return nil, err
	}
	isSame := func(kept, want string) bool { return im.filled(text(kept), true) == want }
	kept, _ := shellwords.Parse(string(line)) // without the values, a quote may stay open
	if !slices.EqualFunc(kept, want, isSame) {
		if len(kept) > 0 && im.holdsBack(s, at, "the values of variables aren't split into words") {
			var words []text
			for _, w := range kept {
				words = append(words, text(w))
			}
			return words, nil
		}
		kept, _ = shellwords.Parse(string(im.withoutParams(at, line)))
	}
	words := make([]text, len(want))
	for i, w := range want {
		if len(kept) == len(want) && isSame(kept[i], w) {
			words[i] = text(kept[i])
		} else if k := slices.IndexFunc(kept, func(k string) bool { return isSame(k, w) }); k >= 0 {
			words[i] = text(kept[k])
		} else {
			words[i] = im.secretWord(at, i, w)
		}
	}
	return words, nil
}

// filled returns t with the values of the variables that have one. byOrch drops the newlines at the end of a secret.
func (im *importer) filled(t text, byOrch bool) string {
	var b strings.Builder
	for _, r := range string(t) {
		value, known := im.vars.resolve(text(r))
		if u := im.vars.only(text(r)); u == nil || u.v.task || !known {
			value = string(r)
		} else if byOrch && u.v.secret != nil {
			value = strings.TrimRight(value, "\r\n")
		}
		b.WriteString(value)
	}
	return b.String()
}

// withoutParams returns t with the values of the variables that have one and aren't secrets.
func (im *importer) withoutParams(at []string, t text) text {
	var b strings.Builder
	for _, r := range string(t) {
		if u := im.vars.only(text(r)); u != nil && u.v.secret == nil && im.filled(text(r), false) != string(r) {
			b.WriteString(im.fixed(at, text(r)))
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
	name := fmt.Sprintf("%s_%s_%d", at[1], at[len(at)-1], i+1)
	for word != "" {
		end := strings.IndexFunc(word, func(r rune) bool { return r >= firstUse })
		if end < 0 {
			end = len(word)
		}
		value := strings.TrimRight(word[:end], "\r\n") // a secret would lose them
		if value != "" {
			t += im.secretText(im.literal(name, value, im.place(at)))
			name += "_more"
		} else {
			value = string([]rune(word)[0])
			t += text(value)
		}
		word = word[len(value):]
	}
	return t
}

// cleared reads an empty entrypoint, which removes that of the image. An empty command needs nothing: Docker runs the
// image's command then, as if there were none (merge in moby's daemon/commit.go).
func (im *importer) cleared(s *service) {
	switch {
	case s.node["entrypoint"] == nil || s.args["entrypoint"] != nil:
	case s.args["command"] != nil:
		s.args["entrypoint"] = s.args["command"]
		delete(s.args, "command")
	default:
		im.todo(below(s.path, "entrypoint"), "an empty entrypoint makes Docker run the image's command without the "+
			"image's entrypoint, but orch runs both: write the program as entrypoint")
	}
}
