package kit

import (
	"slices"
	"strings"
	"testing"
)

const samplePage = `
A fire
======

Text with node1# nothing.

.. test: repeat "a --b" until it says "all is well"
.. test: repeat "c" until it works

.. code-block:: console

    node1# a --b
    first

      # indented
    node2# a --b --c

    master# c | d
    admin$ ssh node1 e  # only a remark

More.

.. code-block:: console

    node2# c
    last
    node3# e \
        --f

A flood
-------

.. code-block:: text

    node1# not console
`

func TestCommands(t *testing.T) {
	got, err := Commands(samplePage, "A fire")
	want := []Step{
		{Where: "node1", Command: "a --b", Output: "first\n\n  # indented", Repeat: true, Says: "all is well"},
		{Where: "node2", Command: "a --b --c", Repeat: true, Says: "all is well"},
		{Where: "master", Command: "c | d", Repeat: true},
		{Where: "admin", Command: "ssh node1 e"},
		{Where: "node2", Command: "c", Output: "last"},
		{Where: "node3", Command: "e \\\n    --f"},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, title := range []string{"A flood", "A storm"} {
		if _, err := Commands(samplePage, title); err == nil {
			t.Errorf("%s: no error", title)
		}
	}
}

func TestCommandsRefusesMistakes(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{"until it works", "until noon", "want repeat"},
		{`repeat "c"`, `repeat "x"`, "matches no command"},
		{"    last\n", "\n.. test: repeat \"c\" until it works\n", "no console block follows"},
		{"only a remark", "repeat until it works", "before the block"},
		{"master#", "somewhere#", "no known prompt"},
		{"    node2# c\n", "", "no known prompt"},
	} {
		_, err := Commands(strings.Replace(samplePage, c.right, c.wrong, 1), "A fire")
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q in place of %q: %v, want %q", c.wrong, c.right, err, c.want)
		}
	}
}
