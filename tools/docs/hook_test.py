"""Builds small sites with the hook and the real configuration, and checks their HTML. `./dev docs` runs this test."""

import re
import tempfile
import unittest
from pathlib import Path
from textwrap import dedent

from mkdocs.commands.build import build
from mkdocs.config import load_config
from mkdocs.exceptions import Abort

TOOLS = Path(__file__).resolve().parent

# Without a theme, a page's HTML is only its content.
CONFIGURATION = f"""
INHERIT: {TOOLS.parents[1] / "mkdocs.yml"}
hooks: [{TOOLS / "hook.py"}]
plugins: []
strict: true
theme: {{name: null, custom_dir: theme}}
nav: [page.md, repository/example/README.md]
"""


def render(page, other_files=None):
    """Returns the HTML of docs/page.md, without line breaks between tags."""
    files = {
        "mkdocs.yml": CONFIGURATION,
        "theme/main.html": "{{ page.content }}",
        "docs/page.md": dedent(page),
        "example/README.md": "# Example\n\n## Run it\n",
        "example/main.cc": "",
        **(other_files or {}),
    }
    with tempfile.TemporaryDirectory() as directory:
        for name, content in files.items():
            path = Path(directory, name)
            path.parent.mkdir(exist_ok=True)
            path.write_text(content)

        build(load_config(f"{directory}/mkdocs.yml"))
        return re.sub(r">\s+<", "><", Path(directory, "build/docs/page.html").read_text())


class HookTest(unittest.TestCase):
    def assert_build_fails(self, message, page, other_files=None):
        with self.assertLogs("mkdocs", "WARNING") as logs, self.assertRaises(Abort):
            render(page, other_files)
        self.assertIn(message, "\n".join(logs.output))

    def test_tabs_hold_their_text_and_titled_code(self):
        html = render("""
            <!-- tabs -->
            **Python**

            `shop.py`:

            ```text
            **Go**
            ```

            **C++**

            Inside.
            <!-- /tabs -->
            Outside.
            """)

        self.assertEqual(re.findall(r"<label[^>]*>(.*?)</label>", html), ["Python", "C++"])
        self.assertIn('<span class="filename">shop.py</span>', html)
        self.assertIn("<p>Inside.</p></div></div></div><p>Outside.</p>", html)

    def test_end_of_a_sentence_is_no_title(self):
        self.assertIn("<code>shop.py</code>:</p>", render("Add this to\n`shop.py`:\n\n```text\ncode\n```"))

    def test_callout_becomes_an_admonition(self):
        html = render("> [!WARNING]\n> Inside.\n\nOutside.")

        self.assertRegex(html, r'<div class="admonition warning">.*<p>Inside.</p></div><p>Outside.</p>')

    def test_lists_nest_as_on_github(self):
        html = render("""
            Steps:
            1. First:
               ```text
               code
                 indented
               ```
            2. Second:
               - Nested.

            After.
            """)

        self.assertRegex(html, r"^<p>Steps:</p><ol><li><p>First:</p><div.*code\n  indented\n</code></pre></div></li><li>")
        self.assertIn("<li>Nested.</li></ul></li></ol><p>After.</p>", html)

    def test_anchors_are_those_of_github(self):
        html = render("## C++ and `vow::tx<T>`\n\n## Go & Java\n\n## Limits\n\n## Limits")

        self.assertEqual(re.findall(r'<h2 id="(.*?)"', html), ["c-and-vowtxt", "go--java", "limits", "limits-1"])

    def test_link_to_a_page_outside_docs_stays_on_the_site(self):
        html = render("[Example](../example/#run-it)")

        self.assertIn('<a href="repository/example/index.html#run-it">Example</a>', html)

    def test_link_to_a_source_file_becomes_its_path(self):
        html = render("[The program](../example/main.cc)")

        self.assertRegex(html, r"^<p><span>The program<code[^>]*>example/main.cc</code></span></p>$")

    def test_picture_follows_the_theme(self):
        page = '<picture>\n  <source media="dark" srcset="dark.png">\n  <img alt="Console" src="light.png">\n</picture>'
        html = render(page, {"docs/dark.png": "", "docs/light.png": ""})

        self.assertEqual(re.findall(r'src="(.*?)"', html), ["light.png#only-light", "dark.png#only-dark"])

    def test_cell_names_its_column_and_may_hold_a_pipe(self):
        self.assertIn('<td data-column="Flag"><code>a|b</code>', render("| Flag |\n|---|\n| `a\\|b` |"))

    def test_mistakes_fail_the_build(self):
        self.assert_build_fails("docs/missing.md, which does not exist", "[Page](missing.md)")
        self.assert_build_fails("does not contain an anchor '#missing'", "[Example](../example/README.md#missing)")
        self.assert_build_fails("unlisted.md", "# Page", {"docs/unlisted.md": "# Unlisted"})
        self.assert_build_fails("no matching <!-- /tabs -->", "<!-- tabs -->\n**Go**\n")


if __name__ == "__main__":
    unittest.main()
