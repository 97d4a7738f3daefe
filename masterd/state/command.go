package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"rolekey/cluster"
)

// commandFormat is the first byte of an encoded command.
const commandFormat = 1

// ErrUnknownCommand says that a newer release wrote a committed command. The daemon must
// stop, because a replica that skipped the command would differ from the others.
var ErrUnknownCommand = errors.New("unknown raft command: it was written by a newer release; upgrade this node")

// Command is one entry of the replicated log.
type Command struct {
	V         int
	Kind      string
	Time      time.Time // time by the leader's clock, in UTC and whole milliseconds
	Actor     string    // who requested the command
	RequestID string
	Body      json.RawMessage // canonical JSON; may contain secrets
	Map       []byte          // payload of the resulting map; empty if the map does not change
	Running   time.Duration   // how long the cluster has had a master; see RunningTime.Total

	// The following fields are empty below feature level LevelHistory.
	Person  string // the person who acted as Actor; empty if unknown
	Address string // where the request came from; empty for root on the master
	Reason  string // why the request was made, in the caller's own words
}

// wireCommand is the encoded form of Command.
type wireCommand struct {
	V         int             `json:"v"`
	Kind      string          `json:"kind"`
	Time      time.Time       `json:"time"`
	Actor     string          `json:"actor"`
	RequestID string          `json:"request_id"`
	Body      json.RawMessage `json:"body"`
	Map       []byte          `json:"map"`
	Running   time.Duration   `json:"running,omitempty"`
	Person    string          `json:"person,omitempty"`
	Address   string          `json:"address,omitempty"`
	Reason    string          `json:"reason,omitempty"`
}

// Format implements fmt.Formatter. It omits the body, which may contain secrets.
func (c Command) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "command %s of %s (%d bytes, map %d bytes)", c.Kind, c.Time.Format(time.RFC3339), len(c.Body), len(c.Map))
}

// MarshalJSON encodes the command for display. It omits the body, which may contain secrets.
func (c Command) MarshalJSON() ([]byte, error) {
	type shown struct {
		Kind      string    `json:"kind"`
		Time      time.Time `json:"time"`
		Actor     string    `json:"actor"`
		RequestID string    `json:"request_id"`
	}
	return json.Marshal(shown{c.Kind, c.Time, c.Actor, c.RequestID})
}

// EncodeCommand returns the bytes of a log entry. They may contain secrets.
func EncodeCommand(c Command) ([]byte, error) {
	b, err := marshal(wireCommand(c))
	if err != nil {
		return nil, fmt.Errorf("encode command %.40q: %w", c.Kind, err)
	}
	if len(b)+1 > MaxCommand {
		return nil, cluster.Errorf(cluster.CodeTooLarge, "this change (%s) would take %d bytes in the cluster's log, "+
			"the limit is %d; the characters <, > and & take 6 bytes each", c.Kind, len(b)+1, MaxCommand)
	}
	return append([]byte{commandFormat}, b...), nil
}

// DecodeCommand decodes a log entry. It returns ErrUnknownCommand for an unknown format, kind or JSON
// field.
func DecodeCommand(b []byte) (Command, error) {
	c, _, err := decodeEntry(b)
	return c, err
}

// decodeEntry is like DecodeCommand, and also returns the decoded body.
func decodeEntry(b []byte) (Command, body, error) {
	switch {
	case len(b) == 0:
		return Command{}, nil, cluster.Errorf(cluster.CodeBadFormat, "decode command: empty")
	case len(b) > MaxCommand:
		return Command{}, nil, cluster.Errorf(cluster.CodeTooLarge, "decode command: %d bytes, the limit is %d", len(b), MaxCommand)
	case b[0] != commandFormat:
		return Command{}, nil, fmt.Errorf("decode command: format %d: %w", b[0], ErrUnknownCommand)
	}

	var w wireCommand
	if err := unmarshal(b[1:], &w); err != nil {
		return Command{}, nil, fmt.Errorf("decode command: %w: %w", err, ErrUnknownCommand)
	}

	c := Command(w)
	if err := c.checkHead(); err != nil {
		return Command{}, nil, err
	}
	decoded, err := decodeBody(c.Kind, c.Body)
	if err != nil {
		return Command{}, nil, fmt.Errorf("decode command %.40q: %w", c.Kind, err)
	}
	return c, decoded, nil
}

func (c Command) checkHead() error {
	switch {
	case c.V != commandFormat:
		return fmt.Errorf("command version %d: %w", c.V, ErrUnknownCommand)
	case len(c.Actor) > MaxActor || len(c.RequestID) > MaxRequestID:
		return cluster.Errorf(cluster.CodeTooLarge, "command %.40q: actor or request id too long", c.Kind)
	case len(c.Person) > MaxActor || len(c.Address) > MaxActor || len(c.Reason) > MaxReason:
		return cluster.Errorf(cluster.CodeTooLarge, "command %.40q: person, address or reason too long", c.Kind)
	case !validTime(c.Time):
		return cluster.Errorf(cluster.CodeBadFormat, "command %.40q: time %s is not UTC in whole milliseconds of this era", c.Kind, c.Time)
	}
	return nil
}

// validTime reports whether t can be stored: it must be in UTC and whole milliseconds, so that encoding
// and decoding leave it unchanged, and lie between minTime and maxTime.
func validTime(t time.Time) bool {
	return t.Location() == time.UTC && t.Equal(t.Truncate(time.Millisecond)) && t.After(minTime) && t.Before(maxTime)
}

// body is the part of a command that depends on its kind.
type body interface {
	apply(d *draft) error
}

// secretBody is a body with secrets; wire returns it with the secrets revealed, for
// encoding.
type secretBody interface {
	wire() any
}

// encodeBody returns the canonical encoding of a body.
func encodeBody(kind string, v any) (json.RawMessage, error) {
	if s, ok := v.(secretBody); ok {
		v = s.wire()
	}
	b, err := marshal(v)
	if err != nil {
		return nil, err
	}
	if _, err := decodeBody(kind, b); err != nil {
		return nil, fmt.Errorf("body of %s: %w", kind, err)
	}
	return b, nil
}

func decodeBody(kind string, b []byte) (body, error) {
	read, ok := kinds[kind]
	if !ok {
		return nil, ErrUnknownCommand
	}
	v, err := read(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", err, ErrUnknownCommand)
	}
	if l, ok := v.(raiser); ok && l.raises() > cluster.FeatureLevel {
		return nil, fmt.Errorf("the command needs feature level %d, but this release supports only %d: %w", l.raises(), cluster.FeatureLevel, ErrUnknownCommand)
	}
	return v, nil
}

// reader returns a function that decodes a command body of type T, and accepts only its canonical
// encoding.
func reader[T any, P interface {
	*T
	body
}]() func([]byte) (body, error) {
	return func(b []byte) (body, error) {
		v := P(new(T))
		if err := unmarshal(b, v); err != nil {
			return nil, err
		}
		return v, nil
	}
}
