"""Makes a site of pages that are written for a repository browser.

Such pages link to files, as in `text <page.rst#anchor>`__. This extension points the links to the
HTML pages, and warns if a file or an anchor is missing. Each example gets a page, so that a browser
shows it and the search finds it. Other files become downloads.
"""

import posixpath
import shutil
from pathlib import Path
from urllib.parse import unquote, urlsplit

from docutils import nodes
from sphinx.util import logging

log = logging.getLogger(__name__)


def write_example_pages(app):
    """Writes NAME.rst beside each example, and a README.rst into each directory that lacks one."""
    top = Path(app.srcdir)
    pages = {}
    for path in [*top.glob("examples"), *top.glob("examples/**/*")]:
        name = path.relative_to(top).as_posix()
        title = f"``{name}``\n{'=' * (len(name) + 4)}\n\n"
        if path.is_dir() and not (path / "README.rst").exists():
            entries = (f"- `{e.name} <{e.name}>`__\n" for e in sorted(path.iterdir()))
            pages[path / "README.rst"] = title + "".join(entries)
        elif path.is_file() and path.suffix != ".rst":
            pages[top / f"{name}.rst"] = f"{title}.. literalinclude:: {path.name}\n"
    for path, text in pages.items():
        path.write_text(text, encoding="utf-8")


def list_generated_pages(app, page, text):
    """Puts the man pages and the generated tables below the page "reference" in the navigation."""
    if page == "reference":
        toctree = ".. toctree::\n   :hidden:\n   :glob:\n\n   man/*\n   reference/*\n"
        text[0] += f"\n\n{toctree}"


def note_page(app, doctree):
    """Records a page's anchors. Examples and pages for developers need no place in a toctree."""
    page = app.env.docname
    metadata = app.env.metadata[page]
    metadata["anchors"] = {i for node in doctree.findall(nodes.Element) for i in node["ids"]}
    if page.startswith("examples/") or posixpath.basename(page).isupper():
        metadata["orphan"] = ""


def find_page(app, path):
    """Returns the name of the page that shows a file or a directory, or None."""
    names = [path.removesuffix(".rst"), f"{path}/README"]
    return next((name for name in names if name in app.env.found_docs), None)


def convert_link(app, page, link):
    target = urlsplit(link["refuri"])
    if target.scheme or target.netloc:
        return
    file = unquote(target.path) or f"{posixpath.basename(page)}.rst"
    path = posixpath.normpath(posixpath.join(posixpath.dirname(page), file))
    source = Path(app.srcdir, path)
    other = find_page(app, path)
    if path.startswith(("/", "..")) or not (source.is_file() or other and source.is_dir()):
        log.warning("link to a missing file: %s", link["refuri"], location=link)
    elif not other:
        copy = Path(app.outdir, path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, copy)
    elif target.fragment and target.fragment not in app.env.metadata[other]["anchors"]:
        log.warning("link to a missing anchor: %s", link["refuri"], location=link)
    else:
        anchor = f"#{target.fragment}" if target.fragment else ""
        link["refuri"] = app.builder.get_relative_uri(page, other) + anchor
        link["internal"] = True


def convert_links(app, doctree, page):
    for link in doctree.findall(nodes.reference):
        if "refuri" in link and not link.get("internal"):
            convert_link(app, page, link)
    for image in doctree.findall(nodes.image):
        if urlsplit(image["uri"]).netloc:
            log.warning("picture from the network: %s", image["uri"], location=image)


def setup(app):
    app.connect("builder-inited", write_example_pages)
    app.connect("source-read", list_generated_pages)
    app.connect("doctree-read", note_page)
    app.connect("doctree-resolved", convert_links)
