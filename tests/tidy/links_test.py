"""Plants links that lead nowhere in a small tree and expects exactly those to be found."""

import pathlib
import shutil
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).parent))
import links  # noqa: E402  pylint: disable=wrong-import-position

CLEAN = {
    "README.md": "# Broker\n\n[Start](docs/start.md), [first](docs/start.md#the-first-message), [web](https://example.com/no)\n",
    "docs/start.md": "# Start\n\n## The `first` message!\n\n[up](../README.md) [here](#start)\n\n```sh\n# no [link](nowhere.md)\n```\n",
    "broker/a.cc": "// See docs/start.md#start and docs/adr/0002.\n",
    "docs/adr/0002-kept.md": "# 2. Kept\n",
}


class LinksTest(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="skein-links-"))
        self.addCleanup(shutil.rmtree, self.root)
        for path, text in CLEAN.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)

    def found(self):
        return [f"{path}:{line}: {text}" for path, line, text in links.violations(self.root)]

    def test_a_clean_tree_has_none(self):
        self.assertEqual(self.found(), [])
        self.assertEqual(links.main([str(self.root)]), 0)

    def test_each_kind_of_dead_link(self):
        planted = {
            "docs/start.md": ("[gone](gone.md)", "gone.md: there is no such file"),
            "README.md": ("[section](docs/start.md#second)", "start.md has no such section"),
            "docs/more.md": ("[here](#nowhere)", "more.md has no such section"),
            "docs/picture.md": ('<img src="images/a.png">', "images/a.png: there is no such file"),
            "broker/a.cc": ("// See docs/old.md.", "docs/old.md: there is no such file"),
            "broker/b.h": ("// Source of the rules: docs/adr/0001.", "docs/adr/0001: there is no such record"),
            "helm/alerts.yaml": ("url: docs/start.md#alert", "start.md has no such section"),
        }
        for path, (line, text) in planted.items():
            with self.subTest(line=line):
                file = self.root / path
                before = file.read_text() if file.exists() else ""
                file.parent.mkdir(exist_ok=True)
                file.write_text(f"{before}{line}\n")
                found = self.found()
                self.assertEqual(len(found), 1, found)
                self.assertIn(text, found[0])
                self.assertEqual(links.main([str(self.root)]), 1)
                file.write_text(before)

    def test_headings_of_the_same_name_are_counted(self):
        (self.root / "README.md").write_text("# One\n\n# One\n\n[second](#one-1)\n")
        self.assertEqual(self.found(), [])


if __name__ == "__main__":
    unittest.main()
