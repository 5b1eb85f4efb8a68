"""Hooks for MkDocs, which read the pages where they lie and check their links. Each warning fails the build.

MkDocs's own dialect of Markdown has other rules for lists than GitHub's. MkDocs therefore gets only the headings, for its
navigation and search, and markdown-it renders the text. All paths here are relative to the top directory.
"""

import functools
import logging
import os
import pathlib
import re

import pygments
from markdown_it import MarkdownIt
from mkdocs.structure.files import File
from mkdocs.utils import copy_file, write_file
from pygments.formatters import HtmlFormatter
from pygments.lexers import TextLexer, find_lexer_class_for_filename, get_lexer_by_name

import diagrams

ROOT = pathlib.Path(__file__).resolve().parents[3]
CONTENTS = "config/manual/README.md"
API = "config/manual/reference/api.md"  # Doxygen renders this page.
IMAGES = ".png", ".svg"

log = logging.getLogger("mkdocs.manual")
parser = MarkdownIt("commonmark").enable("table")
pages = {}  # the path of each listed page, by its name in MkDocs
attachments = set()  # the images and source files that pages link to


def resolve(page, link):
    return os.path.normpath(os.path.join(os.path.dirname(page), link)) if link else page


def url_of(path):
    if path == API:
        return "api/index.html"
    path = path.lstrip(".")
    return path if path.endswith(IMAGES) else path.replace("README.md", "index").removesuffix(".md") + ".html"


@functools.cache
def tokens_of(page):
    return parser.parse((ROOT / page).read_text())


@functools.cache
def headings_of(page):
    """Returns the opening token and the text of each heading, by the anchor that GitHub gives it."""
    headings = {}
    for token, text in zip(tokens_of(page), tokens_of(page)[1:]):
        if token.type == "heading_open":
            anchor = stem = re.sub(r"[^\w -]", "", text.content.lower()).replace(" ", "-")
            repeats = 0
            while anchor in headings:
                repeats += 1
                anchor = f"{stem}-{repeats}"
            headings[anchor] = token, text.content
    return headings


def convert_link(page, link):
    """Returns the link for the site, and warns if it is broken."""
    if re.match(r"\w+:", link):
        return link
    path, separator, anchor = link.partition("#")
    target = resolve(page, path)
    has_anchors = target in pages.values()
    if target.startswith(("../", "/")) or not (ROOT / target).is_file():
        log.warning("%s links to a missing file: %s", page, link)
    elif anchor and not (has_anchors and anchor in headings_of(target)):
        log.warning("%s links to a missing heading: %s", page, link)
    elif not target.endswith(".md"):
        attachments.add(target)
    return os.path.relpath(url_of(target), os.path.dirname(url_of(page)) or ".") + separator + anchor


def render_block(page, language, text):
    try:
        if language == "mermaid":
            return diagrams.render(text)
        return pygments.highlight(text, get_lexer_by_name(language or "text"), HtmlFormatter(noclasses=True, style="friendly"))
    except ValueError as error:
        log.warning("%s: %s", page, error)
        return ""


def add_to_navigation(path):
    """Returns the name of a page, or the URL of a file that MkDocs does not render."""
    if path == API or not path.endswith(".md"):
        return "/" + url_of(path)
    name = path.lstrip(".")  # MkDocs skips hidden directories.
    pages[name] = path
    return name


def on_config(config):
    config["nav"] = [{"Contents": add_to_navigation(CONTENTS)}]
    for section in (ROOT / CONTENTS).read_text().split("\n## ")[1:]:
        entries = [
            {title: add_to_navigation(resolve(CONTENTS, link))}
            for title, link in re.findall(r"^- \[(.*?)\]\((.*?)\)", section, re.M)
        ]
        if entries:
            config["nav"].append({section.splitlines()[0]: entries})


def on_files(files, config):
    for directory in ".github", "actors", "apps", "config", "messages", "tests":
        for path in (page.relative_to(ROOT) for page in (ROOT / directory).rglob("*.md")):
            if str(path) not in (API, *pages.values()) and {"build", "node_modules", ".pytest_cache"}.isdisjoint(path.parts):
                log.warning("%s is missing from %s", path, CONTENTS)
    for name, path in pages.items():
        file = File(name, str(ROOT), config["site_dir"], use_directory_urls=False)
        file.abs_src_path = str(ROOT / path)
        files.append(file)


def on_nav(nav, **_):
    """Makes the URLs relative, so that the site works in any directory. MkDocs accepts only absolute ones for files that it does not know."""
    for section in nav:
        for entry in section.children or []:
            if entry.is_link:
                entry.url = entry.url.lstrip("/")


def on_page_markdown(_text, page, **_):
    headings = headings_of(pages[page.file.src_uri])
    return "\n".join(f"{token.markup} {text} {{#{anchor}}}" for anchor, (token, text) in headings.items())


def on_page_content(_html, page, **_):
    path = pages[page.file.src_uri]
    for anchor, (token, _text) in headings_of(path).items():
        token.attrs["id"] = anchor
    for token in tokens_of(path):
        if token.type == "fence":
            token.type, token.content = "html_block", render_block(path, token.info, token.content)
        elif token.type == "table_open":
            token.attrs["class"] = "docutils"  # The theme styles only these tables.
        for child in token.children or []:
            for key in child.attrs.keys() & {"href", "src"}:
                child.attrs[key] = convert_link(path, child.attrs[key])
    title = "" if headings_of(path) else f"<h1>{page.title}</h1>"
    return title + parser.renderer.render(tokens_of(path), parser.options, {})


def on_post_build(config):
    for path in attachments:
        destination = os.path.join(config["site_dir"], url_of(path))
        if path.endswith(IMAGES):
            copy_file(str(ROOT / path), destination)
        else:
            lexer = find_lexer_class_for_filename(path) or TextLexer
            formatter = HtmlFormatter(full=True, title=path, encoding="utf-8")
            write_file(pygments.highlight((ROOT / path).read_text(), lexer(), formatter), destination)
