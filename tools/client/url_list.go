package client

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/tools/console"
)

// urlList is a comma-separated list of URLs of one cluster's remote API. In a profile, it may also be an
// array of strings.
type urlList string

// UnmarshalTOML implements toml.Unmarshaler.
func (l *urlList) UnmarshalTOML(value any) error {
	items, isArray := value.([]any)
	if !isArray {
		items = []any{value}
	}

	var urls []string
	for _, item := range items {
		text, ok := item.(string)
		if !ok {
			return errors.New("want a URL in quotes, or an array of them")
		}
		urls = append(urls, text)
	}

	*l = urlList(strings.Join(urls, ","))
	return nil
}

// parse returns the URLs in the form https://HOST:PORT, without repetitions.
func (l urlList) parse() (urls []string, _ error) {
	for text := range strings.SplitSeq(string(l), ",") {
		if strings.TrimSpace(text) == "" {
			return nil, console.UsageErrorf("--rapi %.256q: an entry of the list is empty; want https://NAME:5080, with commas only between URLs", string(l))
		}
		u, err := url.Parse(strings.TrimSpace(text))
		if err != nil || u.Scheme != "https" || u.Host == "" || (u.Path != "" && u.Path != "/") || u.User != nil {
			return nil, console.UsageErrorf("--rapi %.256s: want https://NAME:5080", text)
		}
		if u.Port() == "" {
			u.Host = net.JoinHostPort(u.Hostname(), fmt.Sprint(cluster.DefaultPorts.RAPI))
		}

		if server := "https://" + u.Host; !slices.Contains(urls, server) {
			urls = append(urls, server)
		}
	}
	return urls, nil
}
