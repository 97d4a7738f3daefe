package kit

import (
	"fmt"
	"regexp"
	"strings"
)

// Step is a command that a page of the documentation shows.
type Step struct {
	Where   string // node2, master or admin
	Command string
	Output  string // the lines that the page shows below it, without the last newline
	Repeat  bool   // until it works
	Says    string // and prints this; empty: anything
}

var (
	prompt = regexp.MustCompile(`^(node[0-9]+|master|admin)[#$] (.*)$`)
	// otherPrompt keeps a command with a mistyped prompt from passing as output.
	otherPrompt = regexp.MustCompile(`^([\w.-]+#|[\w.-]*\$) `)
	// element matches a directive for tests, or a console block with its indented lines.
	element = regexp.MustCompile(`(?m)^\.\. (?:test:(.*)|code-block:: console\n((?:(?: .*)?\n)*))`)
	repeat  = regexp.MustCompile(`^ repeat "(.+)" until it (?:works|says "(.+)")$`)
)

// Commands returns the commands in one section of a page. They are in blocks of console
// text, and the prompt tells where to run them. Lines without a prompt are output, unless
// they continue a command that ends with a backslash.
//
// Comments of these forms, one to a line, apply to every command of the next console block
// that begins with PREFIX:
//
//	.. test: repeat "PREFIX" until it works
//	.. test: repeat "PREFIX" until it says "WORDS"
func Commands(page, title string) ([]Step, error) {
	section, err := Section(page, title)
	if err != nil {
		return nil, err
	}
	var steps []Step
	var directives []string
	for _, m := range element.FindAllStringSubmatch(section+"\n", -1) {
		if strings.HasPrefix(m[0], ".. test:") {
			directives = append(directives, m[1])
			continue
		}
		block, err := parseConsole(m[2])
		if err == nil {
			err = applyDirectives(block, directives)
		}
		if err != nil {
			return nil, fmt.Errorf("section %q: %w", title, err)
		}
		steps, directives = append(steps, block...), nil
	}
	if len(directives) > 0 {
		return nil, fmt.Errorf("section %q: no console block follows the directive%s", title, directives[0])
	}
	if len(steps) == 0 {
		return nil, fmt.Errorf("section %q has no commands", title)
	}
	return steps, nil
}

func parseConsole(block string) (steps []Step, err error) {
	for line := range strings.SplitSeq(strings.Trim(block, "\n"), "\n") {
		line = strings.TrimPrefix(line, "    ")
		if last := len(steps) - 1; last >= 0 && steps[last].Output == "" && strings.HasSuffix(steps[last].Command, `\`) {
			steps[last].Command += "\n" + line
			continue
		}
		m := prompt.FindStringSubmatch(line)
		if m == nil {
			if len(steps) == 0 || otherPrompt.MatchString(line) {
				return nil, fmt.Errorf("no known prompt in %q", line)
			}
			steps[len(steps)-1].Output += line + "\n"
			continue
		}
		command, remark, _ := strings.Cut(m[2], "  # ")
		if strings.HasPrefix(strings.TrimSpace(remark), "repeat") {
			return nil, fmt.Errorf(`%q: write ".. test: repeat" before the block instead`, line)
		}
		steps = append(steps, Step{Where: m[1], Command: strings.TrimSpace(command)})
	}
	for i := range steps {
		steps[i].Output = strings.TrimRight(steps[i].Output, "\n")
	}
	return steps, nil
}

func applyDirectives(steps []Step, directives []string) error {
	for _, directive := range directives {
		m := repeat.FindStringSubmatch(directive)
		if m == nil {
			return fmt.Errorf(`directive%s: want repeat "PREFIX" until it works, or until it says "WORDS"`, directive)
		}
		matched := false
		for i := range steps {
			if strings.HasPrefix(steps[i].Command, m[1]) {
				steps[i].Repeat, steps[i].Says, matched = true, m[2], true
			}
		}
		if !matched {
			return fmt.Errorf("directive%s: matches no command of the next console block", directive)
		}
	}
	return nil
}

// Section returns the text below a heading, up to the next one.
func Section(page, heading string) (string, error) {
	lines := strings.Split(page, "\n")
	for i, line := range lines {
		if line != heading || i+1 == len(lines) || !underline(lines[i+1]) {
			continue
		}
		end := i + 2
		for end+1 < len(lines) && (!underline(lines[end+1]) || lines[end] == "") {
			end++
		}
		return strings.Join(lines[i+2:end], "\n"), nil
	}
	return "", fmt.Errorf("there is no section %q", heading)
}

func underline(line string) bool {
	return len(line) > 2 && (strings.Trim(line, "=") == "" || strings.Trim(line, "-") == "")
}

// Block returns the code of a section: its first block in that language.
func Block(page, heading, language string) (string, error) {
	section, err := Section(page, heading)
	if err != nil {
		return "", err
	}
	_, rest, ok := strings.Cut(section, ".. code-block:: "+language+"\n\n")
	if !ok {
		return "", fmt.Errorf("section %q has no %s", heading, language)
	}
	var code strings.Builder
	for line := range strings.Lines(rest) {
		text, indented := strings.CutPrefix(line, "    ")
		if !indented && strings.TrimSpace(line) != "" {
			break
		}
		code.WriteString(text)
	}
	return code.String(), nil
}
