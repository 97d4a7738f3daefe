"""Sphinx's settings. Run `make docs`: it builds from a copy that has the man pages and examples."""

import sys
from pathlib import Path

here = Path(__file__).parent
sys.path.insert(0, str(here / "_site"))

project = "Rolekey"
release = (here / "VERSION").read_text().strip()
extensions = ["plainpages", "prompts", "wholewords", "nojquery"]
exclude_patterns = ["_site"]
templates_path = ["_site/templates"]
highlight_language = "none"
# They would turn the two hyphens of an option into a dash.
smartquotes = False

html_title = "Rolekey manual"
html_theme = "alabaster"
html_theme_options = {
    "description": f"Manual for {release}",
    "font_family": "system-ui, sans-serif",
    "font_size": "16px",
    "code_font_size": "0.85em",
    "page_width": "1180px",
    "sidebar_width": "260px",
    "show_relbar_bottom": True,
}
html_sidebars = {"**": ["about.html", "searchbox.html", "pages.html"]}
html_static_path = ["_site/static"]
html_copy_source = False
html_show_copyright = False
html_use_index = False
