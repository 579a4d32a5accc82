"""Reads Markdown as GitHub does. The site's hook and tests/guide/links_test share it, so it uses only the standard library."""

import re

FENCE = re.compile(r"[ >]*(```+|~~~+)")
HEADING = re.compile(r"#{1,6} +(.*)")
LINK = re.compile(r"\[([^\]]*)\]\([^)]*\)")


def classify_lines(text):
    """Yields each line, and whether it belongs to a fenced code block. The fences belong to their block."""
    open_fence = None
    for line in text.split("\n"):
        fence = FENCE.match(line)
        if open_fence is None:
            open_fence = fence and fence[1]
            yield line, open_fence is not None
        else:
            if line.strip(" >").startswith(open_fence):
                open_fence = None
            yield line, True


def slug(title):
    """Returns the anchor of a heading with this plain text."""
    return re.sub(r"[^\w\- ]", "", title.strip().lower()).replace(" ", "-")


def unique_slug(title, taken):
    """Returns the heading's anchor and adds it to `taken`. Repeated headings get the suffixes -1, -2 and so on."""
    anchor = slug(title)
    repeats = 0
    while anchor in taken:
        repeats += 1
        anchor = f"{slug(title)}-{repeats}"

    taken.add(anchor)
    return anchor


def anchors(text):
    """Returns the anchors of a page's headings."""
    found = set()
    for line, is_code in classify_lines(text):
        heading = HEADING.match(line)
        if heading and not is_code:
            unique_slug(LINK.sub(r"\1", heading[1]), found)
    return found
