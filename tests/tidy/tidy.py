"""The rules of the source tree that a compiler does not check.

    python3 tests/tidy/tidy.py ROOT

Prints "path:line: what is wrong" for each violation and exits with 1 when there is one. The rules: who may include or import whom,
what the pure folders must not know, sizes, spelling of files, that a class is implemented in one file, and that every
source is built. clang-format is asked when it is installed. tidy_test.py plants a violation of each rule.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys

FOLDERS = ("broker", "cluster", "cmd", "storage", "tests", "cmake", "deploy")
SKIPPED_FOLDERS = {"build", "node_modules", "__pycache__", "corpus", ".pytest_cache"}
GENERATED = {pathlib.Path("broker/admin/dashboard/src/lib/api_types.ts")}
CPP = (".h", ".cc")
TEXT = CPP + (".py", ".sh", ".cmake", ".txt", ".ts", ".tsx", ".mjs", ".html")

MAX_FILE_LINES = 500
MAX_FUNCTION_LINES = 70
MAX_CPP_COLUMNS = 100
MAX_TEXT_COLUMNS = 140
MAX_MANUAL_WORDS = {"users": 42_000, "developers": 32_000}
FOR_DEVELOPERS = ("docs/internals", "docs/adr")
# Look-up tables that tests/manual/generate.py and tests/conformance/report.py write. Every other page counts.
GENERATED_PAGES = {f"docs/reference/{name}.md" for name in (
    "alerts", "api", "command-line", "configuration", "conformance", "log-events", "metrics", "reason-codes", "values")}
PARTS = "broker/shard/node/parts.h"
BACKWARD_REFERENCES = 13  # from a part of the shard to one that is declared later. This number may only fall.

# The folders of broker/, and those of broker/shard. Each may include itself and those before it, so none is in a cycle.
BROKER = ("base", "mqtt", "net", "routing", "access", "session", "rules", "connectors", "shard", "server", "admin")
KERNEL = ("stamps", "trace", "replication", "topology", "kernel")
SUBJECTS = ("acks", "catalog", "retained", "receipts", "schedule", "queues", "groups", "route_sync", "publish", "jobs", "streams",
            "clients", "quotas", "partition", "inspect")
SHARD = (*KERNEL, *SUBJECTS, "node")


def below(parent, names):
    return tuple(f"{parent}/{name}" for name in names)


def in_one_direction(parent, names, others=()):
    folders = below(parent, names)
    return {folder: (*others, *folders[:index + 1]) for index, folder in enumerate(folders)}


# The value types and ports that adapters implement.
PORTS = below("broker", ("base", "mqtt", "routing", "session", "access/catalog", "access/auth/authenticator.h", "access/tenants/names.h",
                         "shard/replication", "shard/topology/retained_digest.h", "shard/topology/retained_store.h"))
# What cluster/ speaks: mail between shards, and the port it comes through; operators' questions.
MAIL = (*below("broker/shard/topology", ("mail.h", "peers.h", "route_stream.h", "cluster_event.h", "site.h")),
        "broker/admin/http/http.h", "broker/access/auth/claim_rules.h")
# A shard knows neither connectors, which are its clients, nor the table of users.
BELOW_SHARDS = below("broker", ("base", "mqtt", "net", "routing", "session", "rules", "access/auth", "access/catalog", "access/tenants"))
FOR_CONNECTORS = below("broker", ("base", "mqtt", "rules", "routing/filter_list.h", "routing/topic.h", "access/auth/topic_rules.h",
                                  "session/connector_ids.h"))

# Folder -> the folders (or single headers) that it may include. The most specific folder counts. A folder that is not here may include
# everything.
MAY_INCLUDE = {
    **in_one_direction("broker", BROKER),
    **in_one_direction("broker/shard", SHARD, BELOW_SHARDS),
    **in_one_direction("broker/access", ("catalog", "auth", "tenants", "users"),
                       ("broker/base", "broker/mqtt", "broker/routing/filter_list.h", "broker/access/tenants/names.h")),
    # These may include less than their place would allow.
    "broker/routing": below("broker", ("base", "mqtt", "routing")),
    "broker/access/catalog": below("broker", ("base", "access/catalog")),
    "broker/session": below("broker", ("base", "mqtt", "routing", "session", "access/auth", "access/tenants/names.h")),
    "broker/rules": FOR_CONNECTORS,
    "broker/connectors": (*FOR_CONNECTORS, "broker/connectors"),
    "broker/connectors/io": (*FOR_CONNECTORS, "broker/connectors", "broker/net"),
    "broker/shard/stamps": below("broker", ("base", "mqtt", "routing", "session", "access/auth", "shard/stamps")),
    "broker/shard/trace": below("broker", ("base", "mqtt", "routing", "shard/trace")),
    "broker/shard/replication": below("broker", ("base", "session/store.h", "shard/replication")),
    "storage": ("storage", "proto", *PORTS),
    # A conversion of an old release's data carries it from the store to the shards.
    "cluster/upgrade": ("cluster", "storage", "broker"),
    # It compares the stored sessions with the owners that a start would give them.
    "cluster/transition": ("cluster", "storage", "broker"),
    # It runs the other folders of cluster/ for a broker, as the configuration says.
    "cluster/control": ("cluster", "broker"),
    "cluster": ("cluster", "proto", "broker/net", *PORTS, *MAIL),
}

# Folders that take events and return effects: no I/O, no clock, no thread, no chance.
PURE = below("broker", ("mqtt", "routing", "session", "shard/replication", "shard/stamps"))
IMPURE_HEADERS = re.compile(
    r"^(sys/(socket|epoll|eventfd|timerfd|time|stat|un)\.h|netinet/.*|arpa/.*|netdb\.h|unistd\.h|fcntl\.h"
    r"|poll\.h|pthread\.h|time\.h|ctime|chrono|thread|mutex|shared_mutex|condition_variable|future|random"
    r"|fstream|iostream|filesystem|absl/time/clock\.h|absl/synchronization/.*|rocksdb/.*|grpc.*|openssl/.*"
    r"|spdlog/.*|yaml-cpp/.*|nlohmann/.*|broker/base/mutex\.h)$"
)
IMPURE_CODE = re.compile(
    r"_clock\b|\bclock_gettime\b|\btime\(nullptr\)|\bgettimeofday\b|\babsl::Now\(|\brandom_device\b"
    r"|\bs?rand\(|\bgetrandom\(|\bstd::(jthread|thread|mutex)\b"
)
# Library -> the only folders that know it.
EDGES = (
    (re.compile(r"^rocksdb/"), ("storage",)),
    (re.compile(r"^grpc"), ("cluster", "tests/unit/cluster")),
)
# Folders whose headers may show RocksDB: its adapter, and what tests that adapter.
ROCKSDB_HOMES = ("storage/rocksdb", "tests/support", "tests/unit/storage/rocksdb")
# Slow to compile: .cc files only, but for the homes above.
HEAVY = re.compile(r"^(nlohmann/(?!json_fwd)|spdlog/|CLI/|yaml-cpp/|grpc|rocksdb/|boost/)")

HOLD_DELIVERIES = below("broker/shard", ("queues", "groups", "jobs", "quotas", "inspect", "clients", "publish/deliverer.cc"))
# The last two count a publish that has no subscriber.
COUNTS_DROPS = below("broker/shard", ("queues/delivery_ends.cc", "clients/publish_handler.cc", "clients/edge_router.cc"))

KEEP_CALLBACKS = ("env", "memory_watch", "queue_budgets")

PART = re.compile(r"^  [\w:]+ (\w+_)[{;]", re.M)
INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)[">]')
TEST_IMPORT = re.compile(r"^\s*(?:from (?=\S+ import )[\w.]*|import [\w., ]*)\b(test_\w+)")
METHOD = re.compile(r"^(?![\s/#}])[^(=]*?\b((?:[A-Z]\w*::)+)~?\w+\(")
FUNCTION_START = re.compile(r"^( {0}| {2})(?! )(?!(namespace|class|struct|union|enum|extern|using)\b).*(?<!=[ ])\{$")


def inside(path, folder):
    return path == folder or path.startswith(folder + "/")


def sources(root):
    """All files that the rules are about, as sorted paths relative to root."""
    found = []
    for top in FOLDERS:
        for folder, subfolders, names in os.walk(root / top):
            subfolders[:] = [name for name in subfolders if name not in SKIPPED_FOLDERS]
            found += [pathlib.Path(folder, name).relative_to(root) for name in names if name.endswith(TEXT)]
    return sorted(set(found) - GENERATED)


def check_text(path, lines):
    """Length, tabs, trailing blanks."""
    if len(lines) > MAX_FILE_LINES:
        yield 1, f"{len(lines)} lines; allowed: {MAX_FILE_LINES}"
    columns = MAX_CPP_COLUMNS if path.suffix in CPP else MAX_TEXT_COLUMNS
    for number, line in enumerate(lines, 1):
        if len(line) > columns:
            yield number, f"{len(line)} columns; allowed: {columns}"
        if "\t" in line:
            yield number, "tab"
        if line != line.rstrip():
            yield number, "blank at the end of the line"


def check_cpp_form(path, lines):
    """A comment that opens a header, the include guard, no back doors for tests, no exceptions."""
    if path.suffix == ".h" and (not lines or not lines[0].startswith("//")):
        yield 1, "does not open with a comment that says what the file is for"
    if path.suffix == ".h" and "#pragma once" not in lines:
        yield 1, "no #pragma once"
    for number, line in enumerate(lines, 1):
        if re.search(r"\bfriend class \w*Test\b|#\s*if.*\bTESTING\b", line):
            yield number, "a door for tests only: use the public interface or a fake"
        if not inside(path.as_posix(), "tests") and re.match(r"^\s*throw\b", line):
            yield number, "throw"


def check_functions(path, lines):
    """Length of functions, told from the layout that clang-format gives. Tables of test data may be long."""
    if inside(path.as_posix(), "tests") and "_table" in path.stem:
        return
    start, end = None, None
    for number, line in enumerate(lines, 1):
        match = FUNCTION_START.match(line)
        if start is None and match:
            start, end = number, match.group(1) + "}"
        elif start is not None and line.startswith(end):
            if number - start + 1 > MAX_FUNCTION_LINES:
                yield start, f"function of {number - start + 1} lines; allowed: {MAX_FUNCTION_LINES}"
            start = None


def check_includes(path, lines):
    """Direction of includes, and what pure folders may know."""
    name = path.as_posix()
    own = max((folder for folder in MAY_INCLUDE if inside(name, folder)), key=len, default=None)
    if inside(name, "broker") and own in (None, "broker/shard", "broker/access"):
        yield 1, "is in a folder that has no place in the direction of includes: add the folder to tidy.py"
    pure = any(inside(name, folder) for folder in PURE)
    for number, line in enumerate(lines, 1):
        if pure and IMPURE_CODE.search(line.split("//")[0]):
            yield number, "a clock, thread or source of chance in a pure folder"
        match = INCLUDE.match(line)
        if not match:
            continue
        header = match.group(1)
        local = any(inside(header, top) for top in ("broker", "cluster", "cmd", "storage", "tests", "proto"))
        if own and local and not any(inside(header, folder) for folder in MAY_INCLUDE[own]):
            yield number, f"{own} must not include {header}"
        if pure and IMPURE_HEADERS.match(header):
            yield number, f"pure folder includes {header}"
        at_home = header.startswith("rocksdb/") and any(inside(name, folder) for folder in ROCKSDB_HOMES)
        if path.suffix == ".h" and HEAVY.match(header) and not at_home:
            yield number, f"{header} in a header: keep it in a .cc file"
        for library, folders in EDGES:
            if library.match(header) and not at_home and not any(inside(name, folder) for folder in folders):
                yield number, f"{header} belongs to {', '.join(folders)} only"


def check_methods(path, lines, homes):
    """A class's methods are defined in one .cc file. homes: by folder and class, the first file that defines one."""
    reported = set()
    for number, line in enumerate(lines, 1):
        match = METHOD.match(line)
        if not match or match[1] in reported:
            continue
        home = homes.setdefault((path.parent, match[1]), path)
        if home != path:
            reported.add(match[1])
            yield number, f"{match[1][:-2]} has methods in {home.name}, too: divide the class, not the file"


def check_drops(path, lines):
    """In the subjects that hold sessions' messages, only DeliveryEnds counts a drop."""
    name = path.as_posix()
    if name in COUNTS_DROPS or not any(inside(name, folder) for folder in HOLD_DELIVERIES):
        return
    for number, line in enumerate(lines, 1):
        if "stats.Drop(" in line:
            yield number, "counts a drop: end the delivery with DeliveryEnds, which also records, traces and reports it"


def backward_references(lines):
    """Returns the line and both names for each use of a part in the initializer of an earlier one."""
    text = re.sub(r"//.*", "", "\n".join(lines))
    parts = list(PART.finditer(text))
    ends = [each.start() for each in parts[1:]] + [len(text)]
    return [(text.count("\n", 0, part.start()) + 1, part[1], later[1]) for index, (part, end) in enumerate(zip(parts, ends))
            for later in parts[index + 1:] if re.search(rf"\b{later[1]}\b", text[part.end():end])]


def check_parts(lines):
    found = backward_references(lines)
    if len(found) > BACKWARD_REFERENCES:
        names = ", ".join(f"{part} to {later}" for _, part, later in found)
        yield 1, f"{len(found)} references to later parts; allowed: {BACKWARD_REFERENCES}. Return the effect instead ({names})"
    elif len(found) < BACKWARD_REFERENCES:
        yield 1, f"only {len(found)} references to later parts: lower BACKWARD_REFERENCES in tidy.py"


def check_kernel(path, lines):
    """The kernel keeps no callback. Only ports, which lead out of the shard, are functions."""
    if not inside(path.as_posix(), "broker/shard/kernel") or path.stem in KEEP_CALLBACKS:
        return
    for number, line in enumerate(lines, 1):
        if "std::function" in line:
            yield number, "a callback in the kernel: note the effect, and let the subject take it"


def check_imports(lines):
    """No Python file imports a test file."""
    for number, line in enumerate(lines, 1):
        if match := TEST_IMPORT.match(line):
            yield number, f"imports the test file {match[1]}.py: move the shared code to a module of its subject"


def check_built(root, path):
    """Every source is named by a CMakeLists.txt of its folder or one above, and nothing is globbed."""
    if path.suffix == ".txt" or path.suffix == ".cmake":
        for number, line in enumerate((root / path).read_text().splitlines(), 1):
            if re.search(r"\bGLOB(_RECURSE)?\b", line):
                yield number, "globbed sources: list them"
    if path.suffix != ".cc":
        return
    for folder in path.parents:
        lists = root / folder / "CMakeLists.txt"
        if lists.is_file() and path.relative_to(folder).as_posix() in lists.read_text():
            return
    if path.as_posix() == "tests/fuzz/replay_main.cc":  # named by .cmake/skein.cmake
        return
    yield 1, "is in no CMakeLists.txt"


def check_format(root, paths):
    """What clang-format would change, one line a file."""
    program = shutil.which("clang-format-14")
    if program is None:
        print("tidy: clang-format-14 is not installed, layout not checked", file=sys.stderr)
        return
    files = [path.as_posix() for path in paths if path.suffix in CPP]
    if not files:
        return
    run = subprocess.run(
        [program, "--dry-run", "--style=file", *files], cwd=root, capture_output=True, text=True, check=False
    )
    seen = set()
    for match in re.finditer(r"^([^:\n]+):(\d+):\d+: warning: code should be clang-formatted", run.stderr, re.M):
        if match.group(1) not in seen:
            seen.add(match.group(1))
            yield match.group(1), int(match.group(2)), "not in clang-format's layout"


def check_manual(root):
    """Warnings about the length of README and of the written pages, as `wc -w` counts it. They fail nothing."""
    words = dict.fromkeys(MAX_MANUAL_WORDS, 0)
    for page in (*root.glob("README.md"), *root.glob("docs/**/*.md")):
        path = page.relative_to(root).as_posix()
        if path not in GENERATED_PAGES:
            words["developers" if any(inside(path, folder) for folder in FOR_DEVELOPERS) else "users"] += len(page.read_bytes().split())
    for readers, allowed in MAX_MANUAL_WORDS.items():
        if words[readers] > allowed:
            yield f"the pages for {readers} have {words[readers]} words; their budget is {allowed}"


def violations(root):
    """All of them as (path, line, text)."""
    root = pathlib.Path(root)
    paths = sources(root)
    homes = {}
    for path in paths:
        lines = (root / path).read_text(encoding="utf-8").splitlines()
        rules = [check_text(path, lines), check_built(root, path)]
        if path.suffix in CPP:
            rules += [check_cpp_form(path, lines), check_includes(path, lines), check_functions(path, lines), check_drops(path, lines),
                      check_kernel(path, lines)]
        if path.as_posix() == PARTS:
            rules.append(check_parts(lines))
        if path.suffix == ".cc" and not inside(path.as_posix(), "tests"):
            rules.append(check_methods(path, lines, homes))
        if path.suffix == ".py":
            rules.append(check_imports(lines))
        for rule in rules:
            for number, text in rule:
                yield path.as_posix(), number, text
    yield from check_format(root, paths)


def main(arguments):
    if len(arguments) != 1:
        print(__doc__, file=sys.stderr)
        return 2
    if not sources(pathlib.Path(arguments[0])):
        print(f"tidy: no sources below {arguments[0]}", file=sys.stderr)
        return 2
    for text in check_manual(pathlib.Path(arguments[0])):
        print(f"warning: {text}")
    count = 0
    for path, number, text in violations(arguments[0]):
        print(f"{path}:{number}: {text}")
        count += 1
    print(f"tidy: {count} violations")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
