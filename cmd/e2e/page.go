package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Step is one thing that a page of the manual tells its reader to do: write a file, edit one, or run a command.
type Step struct {
	Line int // on the page

	File string // the file to write or edit; "": the step is a command
	Old  string // the lines to replace; "": the whole file is written
	New  string

	Command string   // for a POSIX shell
	Output  []string // the lines that the page shows
	Code    int      // the exit code
}

var fenceAttribute = regexp.MustCompile(`(\w+)="([^"]*)"`)

// Steps returns the steps of a page, which are in these kinds of fenced code blocks. Other blocks are ignored.
//
//	LANGUAGE title="FILE"  the content of a file
//	diff title="FILE"      one edit of a file: lines start with "-", "+" or a space
//	console                commands after "$ ", each followed by its output; with exit="N", the last one fails
func Steps(page string) ([]Step, error) {
	var steps []Step
	lines := strings.Split(page, "\n")
	for i := 0; i < len(lines); i++ {
		info, isFence := strings.CutPrefix(lines[i], "```")
		if !isFence {
			continue
		}
		first := i + 1
		for i++; i < len(lines) && lines[i] != "```"; i++ {
		}
		if i == len(lines) {
			return nil, fmt.Errorf("line %d: the code block is never closed", first)
		}
		block, err := blockSteps(info, lines[first:i], first+1)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", first, err)
		}
		steps = append(steps, block...)
	}
	return steps, nil
}

// blockSteps returns the steps of a code block whose body starts at a line of the page.
func blockSteps(info string, body []string, line int) (steps []Step, err error) {
	language, _, _ := strings.Cut(info, " ")
	attributes := map[string]string{}
	for _, m := range fenceAttribute.FindAllStringSubmatch(info, -1) {
		attributes[m[1]] = m[2]
	}
	switch file := attributes["title"]; {
	case file != "" && language == "diff":
		edit := Step{Line: line, File: file}
		for _, text := range body {
			mark, rest := text[:min(1, len(text))], text[min(1, len(text)):]+"\n"
			if mark != "+" {
				edit.Old += rest
			}
			if mark != "-" {
				edit.New += rest
			}
		}
		if edit.Old == "" {
			return nil, fmt.Errorf("the edit of %s has no line that says where it goes", file)
		}
		return []Step{edit}, nil
	case file != "":
		return []Step{{Line: line, File: file, New: strings.Join(body, "\n") + "\n"}}, nil
	case language != "console":
		return nil, nil
	}
	if len(body) == 0 || !strings.HasPrefix(body[0], "$ ") {
		return nil, fmt.Errorf("a console block must start with %q", "$ ")
	}
	for i, text := range body {
		if command, is := strings.CutPrefix(text, "$ "); is {
			steps = append(steps, Step{Line: line + i, Command: command})
		} else if last := &steps[len(steps)-1]; strings.HasSuffix(last.Command, `\`) {
			last.Command += "\n" + text
		} else {
			last.Output = append(last.Output, text)
		}
	}
	if code, has := attributes["exit"]; has {
		steps[len(steps)-1].Code, err = strconv.Atoi(code)
	}
	return steps, err
}

// Edit returns the content of the step's file, given its previous content.
func (s Step) Edit(previous string) (string, error) {
	if s.Old == "" {
		return s.New, nil
	}
	if n := strings.Count(previous, s.Old); n != 1 {
		return "", fmt.Errorf("%s has these lines %d times, want once:\n%s", s.File, n, s.Old)
	}
	return strings.Replace(previous, s.Old, s.New, 1), nil
}

// Check returns an error unless a command's output has the lines that the page shows, in their order. It may have
// other lines, too. "..." on the page stands for any text. The width of spaces is ignored, and so is what varies.
func (s Step) Check(output string, varies *regexp.Regexp) error {
	normalize := func(line string) string {
		return strings.Join(strings.Fields(varies.ReplaceAllString(line, "*")), " ")
	}
	rest := strings.Split(output, "\n")
shown:
	for _, line := range s.Output {
		if normalize(line) == "" || normalize(line) == "..." {
			continue
		}
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(normalize(line)), `\.\.\.`, ".*") + "$")
		for i := range rest {
			if want.MatchString(normalize(rest[i])) {
				rest = rest[i+1:]
				continue shown
			}
		}
		return fmt.Errorf("the page shows %q, which the output lacks at that place", line)
	}
	return nil
}
