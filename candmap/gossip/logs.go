package gossip

import (
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/time/rate"

	"rolekey/internal/safetext"
)

// maxLine is the length in bytes at which memberlist's log lines are truncated, because they may quote
// data from peers.
const maxLine = 300

// logWriter turns the lines of memberlist's log into entries of this daemon's log. It
// limits their rate, because every packet that cannot be decrypted causes a line.
type logWriter struct {
	g     *Gossip
	limit *rate.Limiter
}

func newLogWriter(g *Gossip) *logWriter {
	return &logWriter{g: g, limit: rate.NewLimiter(linesPerSec, linesAtOnce)}
}

// logLevels maps memberlist's log levels to zap's. memberlist's errors are about bad or missing
// messages from peers, so they are logged only as warnings.
var logLevels = map[string]zapcore.Level{
	"DEBUG": zapcore.DebugLevel, "INFO": zapcore.InfoLevel, "WARN": zapcore.WarnLevel,
	"ERR": zapcore.WarnLevel, "ERROR": zapcore.WarnLevel,
}

// Write implements io.Writer; each call is one line.
func (w *logWriter) Write(p []byte) (int, error) {
	level, text := splitLine(string(p))
	if strings.HasSuffix(text, errRosterBehind.Error()) {
		level = zapcore.DebugLevel
	}

	entry := w.g.log.Check(level, text)
	if entry == nil {
		return len(p), nil
	}
	if !w.limit.Allow() {
		w.g.count.lines.Add(1)
		return len(p), nil
	}

	entry.Write(zap.String("from", "memberlist"))
	return len(p), nil
}

// splitLine separates level and text of a line such as "[WARN] memberlist: text".
func splitLine(line string) (zapcore.Level, string) {
	line = strings.TrimSpace(line)
	level := zapcore.InfoLevel
	if name, rest, ok := strings.Cut(strings.TrimPrefix(line, "["), "]"); ok && strings.HasPrefix(line, "[") {
		if l, known := logLevels[name]; known {
			level = l
			line = strings.TrimSpace(rest)
		}
	}

	line = strings.TrimPrefix(line, "memberlist: ")
	if len(line) > maxLine {
		line = safetext.CutToValidUTF8(line, maxLine) + "…"
	}
	return level, safetext.Line(line)
}

// reportSuspicious logs the counters of suspicious messages if they have changed.
func (g *Gossip) reportSuspicious() {
	s := g.Stats()
	if s.suspicious() == g.loggedSuspicious.Swap(s.suspicious()) {
		return
	}
	g.log.Warn("gossip received messages that an honest peer does not send",
		zap.Uint64("unproven", s.Unproven), zap.Uint64("malformed", s.Malformed), zap.Uint64("forked", s.Forked),
		zap.Uint64("too_large", s.TooLarge), zap.Uint64("strangers", s.Strangers),
		zap.Uint64("streams", s.Streams), zap.Uint64("packets", s.Packets))
}
