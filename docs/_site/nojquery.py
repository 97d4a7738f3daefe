"""Leaves out jQuery and Underscore, which Sphinx 5 adds to a site without using them."""

from pathlib import Path

import sphinx

UNUSED = ("jquery", "underscore", "_sphinx_javascript_frameworks_compat")


def drop_script_tags(app, page, template, context, doctree):
    scripts = context["script_files"]
    scripts[:] = [s for s in scripts if not Path(s.filename or "").name.startswith(UNUSED)]


def delete_files(app, error):
    for file in Path(app.outdir, "_static").glob("*.js"):
        if file.name.startswith(UNUSED):
            file.unlink()


def setup(app):
    if sphinx.version_info[0] == 5:
        app.connect("html-page-context", drop_script_tags)
        app.connect("build-finished", delete_files)
