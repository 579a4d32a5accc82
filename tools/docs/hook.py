"""MkDocs hook that turns pages written for GitHub into the site. README.md in this directory describes the conventions."""

import html
import posixpath
import re
from pathlib import Path
from xml.etree.ElementTree import SubElement

from markdown import Extension
from markdown.extensions.toc import render_inner_html, strip_tags
from markdown.treeprocessors import Treeprocessor
from mkdocs.exceptions import PluginError
from mkdocs.plugins import get_plugin_logger
from mkdocs.structure.files import File

from github_markdown import classify_lines, unique_slug

log = get_plugin_logger("hook")

SOURCE_ROOT = Path(__file__).resolve().parents[2]
# In the navigation, this prefix marks a page that is outside docs/.
REPOSITORY = "repository/"
DOXYGEN_OUTPUT = "build/doxygen"
DOXYGEN_MAIN_PAGE = "reference/cpp-sdk.md"
ERRORS_PAGE = "reference/errors.md"
# Pages for contributors, which the search ranks below those for users.
INTERNAL_PAGES = ("internals/", "protocol.md", "ARCHITECTURE.md", REPOSITORY + "tests/")
THEME_FILES = {"assets/site.css": "tools/docs/site.css", "assets/icon.svg": "coordinator/api/console/icon.svg"}
INDENT = "    "

LIST_ITEM = re.compile(r" *([-*]|\d+\.) +")
TAB_LABEL = re.compile(r"\*\*(Python|Go|Java|TypeScript|C\+\+)\*\*")
CALLOUT = re.compile(r"( *)> \[!(NOTE|TIP|WARNING)\]")
FILE_NAME = re.compile(r"(?<=\n\n)`([^`\s]+)`:\n\n(```\w+)$", re.MULTILINE)
# Remedies are also printed in terminals, so they name pages by their paths.
PAGE_IN_REMEDY = re.compile(r"(?<= )docs/[\w/-]+\.md(#[\w-]+)?")
PICTURE = re.compile(r'<picture>\s*<source [^>]*srcset="(.+?)">\s*<img alt="(.+?)" src="(.+?)">\s*</picture>')


def convert_lists(text):
    """Indents list items by four spaces and separates them with blank lines, as Python-Markdown requires."""
    output = []
    columns = []  # of the text in each open item
    in_paragraph = False
    was_code = False
    for line, is_code in classify_lines(text):
        if not line.strip() or (is_code and was_code):
            output.append(INDENT * len(columns) + line[columns[-1] :] if columns and line else line)
            in_paragraph = False
            was_code = is_code
            continue

        # Only the first item of a numbered list can interrupt a paragraph.
        item = LIST_ITEM.match(line)
        if item and in_paragraph and not columns and item[1] not in ("-", "*", "1."):
            item = None

        if item or is_code or not in_paragraph:
            column = len(line) - len(line.lstrip())
            columns = [start for start in columns if start <= column]
        if (item or is_code or was_code) and output and output[-1].strip() and not line.lstrip().startswith(">"):
            output.append("")

        output.append(INDENT * len(columns) + line.lstrip())
        if item:
            columns.append(item.end())
        in_paragraph = not is_code
        was_code = is_code
    return "\n".join(output)


def convert_callouts(text):
    """Turns the block quotes that start with `[!NOTE]`, `[!TIP]` or `[!WARNING]` into admonitions."""
    output = []
    margin = None  # of the open callout
    for line, is_code in classify_lines(text):
        callout = CALLOUT.fullmatch(line)
        if callout and not is_code:
            margin = callout[1]
            output += [f"{margin}!!! {callout[2].lower()}", ""]
        elif margin is not None and line.startswith(margin + ">"):
            output.append(margin + INDENT + line[len(margin) + 2 :])
        else:
            margin = None
            output.append(line)
    return "\n".join(output)


def convert_tabs(text):
    """Turns each `<!-- tabs -->` section into a tab for each language."""
    output = []
    in_tabs = False
    for line, is_code in classify_lines(text):
        label = TAB_LABEL.fullmatch(line)
        if line == "<!-- tabs -->" and not is_code:
            if in_tabs:
                break
            in_tabs = True
            marker = "===!"  # starts a new set, even directly after another one
        elif line == "<!-- /tabs -->" and not is_code:
            in_tabs = False
            output.append("")
        elif in_tabs and label and not is_code:
            output += ["", f'{marker} "{label[1]}"', ""]
            marker = "==="
        else:
            output.append(INDENT + line if in_tabs else line)

    if in_tabs:
        raise PluginError("<!-- tabs --> has no matching <!-- /tabs -->")
    return "\n".join(output)


def convert(text):
    text = FILE_NAME.sub(r'\2 title="\1"', text)
    text = PICTURE.sub(r"![\2](\3#only-light)![\2](\1#only-dark)", text)
    return convert_tabs(convert_callouts(convert_lists(text)))


def repository_path(site_path):
    return site_path.removeprefix(REPOSITORY) if site_path.startswith(REPOSITORY) else "docs/" + site_path


def site_path(path):
    return path.removeprefix("docs/") if path.startswith("docs/") else REPOSITORY + path


class GitHubTree(Treeprocessor, Extension):
    """Adapts the parsed page. Runs before MkDocs collects the anchors and validates the links."""

    root = None
    files = None
    page = None

    def extendMarkdown(self, md):
        self.md = md
        md.treeprocessors.register(self, "github", priority=6)

    def run(self, tree):
        taken = set()
        for element in list(tree.iter()):
            if re.fullmatch(r"h\d", element.tag):
                element.set("id", unique_slug(self.text_of(element), taken))
            elif element.tag == "table":
                self.adapt_table(element)
            elif element.tag == "a":
                self.resolve(element, "href")
            elif element.tag == "img":
                self.resolve(element, "src")

    def text_of(self, element):
        return html.unescape(strip_tags(render_inner_html(element, self.md)))

    def adapt_table(self, table):
        # site.css shows the column's name in each cell of a wide table on a phone.
        columns = [self.text_of(header) for header in table.iter("th")]
        for row in table.iterfind("tbody/tr"):
            for column, cell in zip(columns, row):
                cell.set("data-column", column)

        # GitHub needs `\|` for a pipe in a table, even in code.
        for code in table.iter("code"):
            code.text = code.text.replace("\\|", "|")

    def resolve(self, link, attribute):
        """Points the link at its target on the site. If the target is only in the repository, names its path instead."""
        name, separator, anchor = link.get(attribute).partition("#")
        if not name or re.match(r"[a-z]+:", name):
            return

        path = posixpath.normpath(posixpath.join(posixpath.dirname(repository_path(self.page)), name))
        for candidate in (site_path(path), site_path(path + "/README.md")):
            if self.files.get_file_from_path(candidate):
                link.set(attribute, posixpath.relpath(candidate, posixpath.dirname(self.page) or ".") + separator + anchor)
                return

        if not (self.root / path).exists():
            log.warning(f"{repository_path(self.page)} links to {path}, which does not exist")
        link.tag = "span"
        link.attrib.clear()
        if "".join(link.itertext()).strip("/") != path:
            SubElement(link, "code", {"class": "repository-path", "title": "In the repository"}).text = path


github_tree = GitHubTree()


def navigation_paths(entry):
    if isinstance(entry, str):
        return [entry]
    children = entry.values() if isinstance(entry, dict) else entry
    return [path for child in children for path in navigation_paths(child)]


def on_config(config):
    github_tree.root = Path(config.config_file_path).parent
    config.markdown_extensions.append(github_tree)


def on_files(files, config):
    """Adds the pages outside docs/ that the navigation names, the theme's files, and Doxygen's output."""
    for path in navigation_paths(config.nav):
        if path.startswith(REPOSITORY):
            files.append(File.generated(config, path, abs_src_path=str(github_tree.root / repository_path(path))))

    for name, source in THEME_FILES.items():
        files.append(File.generated(config, name, abs_src_path=str(SOURCE_ROOT / source)))

    doxygen = github_tree.root / DOXYGEN_OUTPUT
    for source in doxygen.rglob("*.*"):
        files.append(File.generated(config, f"reference/cpp/{source.relative_to(doxygen)}", abs_src_path=str(source)))


def on_page_markdown(markdown, page, config, files):
    github_tree.files = files
    github_tree.page = page.file.src_uri
    if page.file.src_uri.startswith(INTERNAL_PAGES):
        page.meta["search"] = {"boost": 0.2}

    if page.file.src_uri == DOXYGEN_MAIN_PAGE:
        markdown = markdown.replace("\n", "\n\n[Browse the API reference](cpp/index.html){ .md-button }\n", 1)
    elif page.file.src_uri == ERRORS_PAGE:
        markdown = PAGE_IN_REMEDY.sub(r"[\g<0>](../../\g<0>)", markdown)
    return convert(markdown)
