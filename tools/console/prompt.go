package console

import (
	"bufio"
	"fmt"
	"io"
	"strings"
)

// maxAnswer is the number of bytes that are read of the answer to a question.
const maxAnswer = 1 << 10

// AskQuestion prints a question with Ganeti's prompt to w, and reports whether the user answers yes.
func AskQuestion(in io.Reader, w io.Writer, question string) bool {
	fmt.Fprintf(w, "%s\ny/[n]: ", question)

	answer, isLine := ReadAnswer(in)
	if !isLine {
		fmt.Fprintln(w)
	}

	return IsYes(answer)
}

// ReadAnswer reads the answer to a question, and returns it in lower case and without surrounding
// blanks. isLine is false if the input ended without a line break. The answer is empty if reading
// fails.
func ReadAnswer(in io.Reader) (answer string, isLine bool) {
	line, err := bufio.NewReader(io.LimitReader(in, maxAnswer)).ReadString('\n')
	if err != nil && err != io.EOF {
		return "", false
	}

	return strings.ToLower(strings.TrimSpace(line)), err == nil
}

// IsYes reports whether an answer from [ReadAnswer] means yes. Everything except y and yes means no.
func IsYes(answer string) bool { return answer == "y" || answer == "yes" }
