"""Decides where code may wrap, so that pages fit a phone and options such as --dry-run stay whole.

A browser may break a line after any hyphen, and CSS cannot forbid only those breaks. So the words
with a hyphen get the class "pre", which never wraps. No character is added or replaced, so a copied
command stays the same.
"""

import re

# A longer word, such as a key or a path, may not fit into a line on a phone, and must be able to wrap.
LONGEST_WORD = 28

# Sphinx gives the class "pre" to no word of a code block, and to every word of inline code.
BLOCK = re.compile(r"<pre>.*?</pre>", re.DOTALL)
LONG_INLINE_WORD = re.compile(rf'<span class="pre">([^<]{{{LONGEST_WORD + 1},}})</span>')

TAG_OR_WORD = re.compile(r"<[^>]*>|[\w-]+")
OPTION_START = re.compile(r"^--\w")


def protect_word(match):
    text = match[0]
    if text.startswith("<") or "-" not in text:
        return text
    if len(text) > LONGEST_WORD:
        return OPTION_START.sub(r'<span class="pre">\g<0></span>', text)
    return f'<span class="pre">{text}</span>'


def protect_words(html):
    return TAG_OR_WORD.sub(protect_word, html)


def rewrite_page(app, page, template, context, doctree):
    if "body" in context:
        body = LONG_INLINE_WORD.sub(lambda word: protect_words(word[1]), context["body"])
        context["body"] = BLOCK.sub(lambda block: protect_words(block[0]), body)


def setup(app):
    app.connect("html-page-context", rewrite_page)
