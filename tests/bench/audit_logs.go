package main

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"rolekey/internal/report/audit"
)

const (
	logWeeks = 52
	logBytes = 100_000_000 // the size of one node's log, before compression
	week     = 7 * 24 * time.Hour

	// rarePerson logs in twice a week. All of a year's logins on eight nodes fit the default limit, so a search
	// for them must read every file.
	rarePerson = "dana"
)

// makeYearOfLogs returns the rotated files of a log for the year before end, keyed by their suffix. It calls
// makeWeek for the oldest week first, and compresses the files as the shipped configuration of logrotate does.
func makeYearOfLogs(end time.Time, makeWeek func(start time.Time, random *rand.Rand) ([]byte, error)) (map[string][]byte, error) {
	files := map[string][]byte{}
	for age := logWeeks; age >= 1; age-- {
		text, err := makeWeek(end.Add(-time.Duration(age)*week), rand.New(rand.NewPCG(1, uint64(age))))
		if err != nil {
			return nil, err
		}
		if age == 1 {
			files[".1"] = text
			continue
		}

		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, err = w.Write(text)
		if err := errors.Join(err, w.Close()); err != nil {
			return nil, err
		}
		files[fmt.Sprintf(".%d.gz", age)] = packed.Bytes()
	}
	return files, nil
}

// makeWeekOfLogins returns a list of 20 people, followed by logins, accepted maps and refused calls.
func makeWeekOfLogins(start time.Time, random *rand.Rand) ([]byte, error) {
	const size, people = logBytes / logWeeks, 20

	var text bytes.Buffer
	var err error
	write := func(l audit.Line) {
		elapsed := time.Duration(float64(week) * float64(text.Len()) / size)
		l.Time = start.Add(elapsed).UTC()
		l.Node = "node.lab.test"
		l.Daemon = "noded"
		l.Outcome = audit.OK
		l.MapVersion = "1.43"
		err = errors.Join(err, json.NewEncoder(&text).Encode(l))
	}

	write(audit.Line{Act: audit.AccessListed})
	for i := range people {
		name := fmt.Sprint("person", i)
		write(audit.Line{Act: audit.PersonListed, Person: name, Target: name, After: audit.Values{"key1": makeFingerprint(i)}})
	}

	for n := 0; text.Len() < size; n++ {
		l := makeEvent(random, people)
		if n == 1000 || n == 5000 {
			l = audit.Line{Act: audit.SSHLogin, Person: rarePerson, Op: "publickey", After: audit.Values{"key": makeFingerprint(people)}}
		}
		write(l)
	}
	return text.Bytes(), err
}

// makeEvent returns a login, or in three of ten cases another event. Its random fields limit the compression.
func makeEvent(random *rand.Rand, people int) audit.Line {
	remote := fmt.Sprintf("192.0.2.%d:%d", random.IntN(250), 32768+random.IntN(28000))
	makeHex := func(words int) (text string) {
		for range words {
			text += fmt.Sprintf("%016x", random.Uint64())
		}
		return text
	}

	switch random.IntN(10) {
	case 0:
		return audit.Line{
			Act:       audit.MapAccepted,
			RequestID: makeHex(1),
			Remote:    remote,
			Before:    audit.Values{"version": "1.42", "hash": makeHex(4), "master": "node1.lab.test"},
			After:     audit.Values{"version": "1.43", "hash": makeHex(4), "master": "node1.lab.test"},
		}
	case 1, 2:
		return audit.Line{Act: audit.RPCServed, RequestID: makeHex(1), Remote: remote, Op: "facts"}
	}

	person := random.IntN(people)
	return audit.Line{
		Act:    audit.SSHLogin,
		Person: fmt.Sprint("person", person),
		Remote: remote,
		Op:     "publickey",
		Target: fmt.Sprint("pid ", random.IntN(1<<22)),
		After:  audit.Values{"key": makeFingerprint(person)},
	}
}

func makeFingerprint(person int) string {
	sum := sha256.Sum256(fmt.Append(nil, person))
	return "SHA256:" + base64.RawStdEncoding.EncodeToString(sum[:])
}
