"""Sets commands apart from their output. Pygments' own lexer does not know prompts like node1#."""

from pygments.lexer import RegexLexer, bygroups
from pygments.token import Generic


class ConsoleLexer(RegexLexer):
    tokens = {
        "root": [
            (r"([\w.@-]*[#$] )((?:.*[\\|]\n)*.*\n)", bygroups(Generic.Prompt, Generic.Strong)),
            (r".*\n", Generic.Output),
        ]
    }


def setup(app):
    app.add_lexer("console", ConsoleLexer)
