"""log_events.py finds each kind of difference between the source and the catalog of events."""

import pathlib
import tempfile
import unittest

import log_events

MISSING = " has no entry in broker/base/log_events.toml"


def row(name, subject="Storage", remedy="Act."):
    return f'[{subject}."{name}"]\nmeaning = "It happened."\nremedy = "{remedy}"\n'


def check(source, catalog="", path="broker/a.cc", more=(), ask=None):
    with tempfile.TemporaryDirectory() as root:
        for name, text in [(path, source), (log_events.CATALOG, catalog), *more]:
            file = pathlib.Path(root, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        return ask(pathlib.Path(root)) if ask else [text for _, _, text in log_events.violations(root)]


class LogEvents(unittest.TestCase):
    def test_a_listed_event_passes_and_quiet_ones_need_no_row(self):
        source = 'log->Log(\n  LogLevel::kWarn, "a.b", {{"x", F(1, ")")}});\nlog_.Log(LogLevel::kInfo, computed);'
        self.assertEqual(check(source + '// log.Log(LogLevel::kWarn, "in.comment");', row("a.b")), [])

    def test_an_event_without_a_row(self):
        self.assertEqual(check('log_.Log(LogLevel::kError, "a.b"); Log(LogLevel::kWarn, "a.c");'), ["a.b" + MISSING, "a.c" + MISSING])

    def test_a_row_without_an_event(self):
        self.assertEqual(check('log_.Log(LogLevel::kInfo, "a.b");', row("a.b")), ["a.b is no warning or error of the source"])

    def test_a_wrong_row(self):
        source = 'log_.Log(LogLevel::kWarn, "a.b");'
        self.assertEqual(check(source, row("a.b", remedy="")), ["a.b needs its meaning and its remedy"])
        self.assertEqual(check(source, row("a.b") + row("a.b", "Links")), ["a.b is listed twice"])

    def test_one_condition_chooses_level_and_name(self):
        self.assertEqual(check('log_.Log(ok ? LogLevel::kInfo : LogLevel::kError, ok ? "a.good" : "a.bad");'), ["a.bad" + MISSING])

    def test_two_conditions_give_every_pair(self):
        self.assertEqual(check('log_.Log(ok ? LogLevel::kInfo : LogLevel::kError, in ? "a.b" : "a.c");'),
                         ["a.b" + MISSING, "a.c" + MISSING])

    def test_a_level_in_a_variable(self):
        source = 'const LogLevel level = a ? LogLevel::kDebug\n : LogLevel::{};\nlog_.Log(level, "a.b");'
        self.assertEqual(check(source.format("kInfo")), [])
        self.assertEqual(check(source.format("kWarn")), ["a.b" + MISSING])

    def test_a_level_that_is_not_known_counts_as_both(self):
        source = 'void F() {\n  const LogLevel level = LogLevel::kInfo;\n}\nvoid G(LogLevel level) { log_.Log(level, "a.b"); }'
        self.assertEqual(check(source, ask=log_events.levels), {"a.b": ["warn", "error"]})

    def test_a_computed_name_that_is_not_known(self):
        for name in ("event", '"a." + state', 'ok ? "a.b" : other'):
            (found,) = check(f"log_.Log(LogLevel::kWarn, {name});")
            self.assertIn("COMPUTED_NAMES", found)

    def test_a_new_failure_at_the_start(self):
        source = 'log_.Log(LogLevel::kError, event);\nreturn Fail("a.failed", status, 1);'
        self.assertEqual(check(source, path="cmd/skeinmqd/run.cc"), ["a.failed" + MISSING])
        (found,) = check(source + "return Fail(name, status, 1);", path="cmd/skeinmqd/run.cc")
        self.assertIn("COMPUTED_NAMES", found)

    def test_a_new_state_of_connectors(self):
        states = ("broker/connectors/control.h", 'kStateNames = {"running",\n "stuck"};')
        self.assertEqual(check("log_.Log(LogLevel::kWarn, event);", path="broker/connectors/io/connector.cc", more=[states]),
                         ["connector.stuck" + MISSING])


if __name__ == "__main__":
    unittest.main()
