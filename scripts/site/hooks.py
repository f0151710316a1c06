"""Turns the repository's documents into a site. MkDocs calls the functions named on_EVENT.

The documents are written for reading in the repository, where a link may point to any file. On the
site, the top-level documents, the public headers and the examples become pages too, and links to
them are rewritten. A link to any other file becomes plain text, because the site does not have it.
"""

import os
import posixpath
import re
import sys
from html import escape
from pathlib import Path

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File

sys.path.insert(0, str(Path(__file__).parent))
import references  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]

# The documents whose place on the site is not their path within docs/.
MOVED = {"README.md": "index.md", "docs/README.md": "contents.md",
         "ARCHITECTURE.md": "architecture.md", "CHANGELOG.md": "changelog.md",
         "CONTRIBUTING.md": "contributing.md", "SECURITY.md": "security.md"}

# Without these factors, a search for a setting finds C++ fields of that name before the setting.
SEARCH_BOOST = {"settings.md": 3, "cpp": 0.2, "examples": 0.2}

# Code is matched too, so that what looks like a link inside it stays as it is.
CODE_OR_LINK = re.compile(
    r"(?s)```.*?```|`[^`\n]*`|\[(?P<text>(?:`[^`\n]*`|[^\[\]`])*)\]\((?P<target>[^)\s]+)\)")

generated: list[references.Page] = []


def github_anchor(heading, _separator):
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def expanded(entry):
    """The navigation, in which a folder of generated pages is replaced by those pages."""
    if isinstance(entry, list):
        return [expanded(part) for part in entry]
    if isinstance(entry, dict):
        return {title: expanded(part) for title, part in entry.items()}
    if entry.endswith("/"):
        return [{page.title: page.path} for page in generated if page.path.startswith(entry)]
    return entry


def on_config(config):
    if not (program := os.environ.get("HEMIOLA_PROGRAM")):
        raise PluginError("HEMIOLA_PROGRAM is not set; build the site with scripts/docs.sh")
    generated[:] = references.pages(ROOT, program)
    config.nav = expanded(config.nav)
    config.mdx_configs["toc"]["slugify"] = github_anchor


def on_files(files, config):
    files.remove(files.get_file_from_path("README.md"))
    for source, path in MOVED.items():
        files.append(File.generated(config, path, abs_src_path=str(ROOT / source)))
    for page in generated:
        files.append(File.generated(config, page.path, content=page.text))


def place_on_site(source):
    """Returns the page, possibly with an anchor, that shows this repository file, or None."""
    if source in MOVED:
        return MOVED[source]
    if source.startswith("docs/"):
        return source.removeprefix("docs/")
    return next((page.path + page.sources[source] for page in generated if source in page.sources),
                None)


def on_page_markdown(markdown, page, **_):
    path = page.file.src_uri
    if path.startswith("generated/"):
        page.meta["search"] = {"boost": SEARCH_BOOST.get(path.split("/")[1], 1)}
        return markdown
    source = next((key for key, value in MOVED.items() if value == path), f"docs/{path}")

    def rewrite_link(found):
        if not found["target"] or re.match(r"#|[a-z]+:", found["target"]):
            return found[0]
        name, hash_sign, anchor = found["target"].partition("#")
        target = posixpath.normpath(posixpath.join(posixpath.dirname(source), name))
        if place := place_on_site(target):
            link = posixpath.relpath(place, posixpath.dirname(path) or ".")
            return f"[{found['text']}]({link}{hash_sign}{anchor})"
        if not (ROOT / target).exists():
            raise PluginError(f"{source} links to {target}, which does not exist")
        text_is_file_name = target.endswith(found["text"].strip("`"))
        return f"`{target}`" if text_is_file_name else f"{found['text']} (`{target}`)"

    return CODE_OR_LINK.sub(rewrite_link, markdown)


def on_page_content(html, page, **_):
    """Turns the paths of documents, as docstrings and comments name them, into titled links."""
    if not page.file.src_uri.startswith(("generated/python/", "generated/cpp/")):
        return html

    def link(found):
        if not found["name"] or not (ROOT / found[0]).exists():
            return found[0]
        title = (ROOT / found[0]).read_text().partition("\n")[0].removeprefix("# ").replace("`", "")
        return f'<a href="../../{found["name"]}.html">{escape(title)}</a>'

    return re.sub(r"(?s)<code.*?</code>|docs/(?P<name>[a-z/-]+)\.md", link, html)
