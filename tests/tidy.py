#!/usr/bin/env python3
"""Checks the style and layering rules of this repository in every file.

usage: tests/tidy.py [ROOT]

Prints one line `file:line: what is wrong; what to do instead` for each violation, and exits with 1
if there are any. Each rule is a function that is named after what it checks. To add a rule, list
its function in RULES and add a snippet that violates it to tidy_test.py.
"""

import ast
import re
import subprocess
import sys
from pathlib import Path

COLUMNS = 100
FUNCTION_LINES = 70

# The folders that each folder may include, besides itself. A header in include/hemiola/FOLDER
# belongs to that folder. Those directly in include/hemiola are the API, which all may include.
ENGINE_LAYERS = {
    "core": ["kernels"],
    "kernels": ["core"],
    "codec": ["core", "kernels"],
    "io": ["core"],
    "net": ["core"],
    "sim": ["core"],
    "cluster": ["core"],
    "table": ["core", "kernels", "codec"],
    "average": ["core", "kernels", "codec"],
    "steps": ["core", "kernels", "table"],
    "transfer": ["core", "io"],
    "record": ["core", "io"],
    "events": ["core", "io", "cluster", "average", "record"],
    "storage": ["core", "kernels", "io", "cluster", "table", "average", "record", "events",
                "transfer"],
    "config": ["core", "codec", "net", "cluster", "table", "average", "storage"],
    "control": ["core", "io", "net", "cluster", "storage", "config"],
    "runtime": ["core", "kernels", "io", "net", "sim", "cluster", "table", "average", "transfer",
                "steps", "record", "events", "storage", "config", "control"],
    "agent": ["core", "io", "net", "cluster", "storage", "config", "control"],
    "launcher": ["core", "io", "net", "cluster", "record", "events", "storage", "config", "control",
                 "runtime", "agent"],
    "api": ["core", "storage"],
}
# Applications may also include every public header, and no other header of the engine.
APPLICATION_LAYERS = {
    "data": [],
    "models": ["data"],
    "job": ["data", "models"],
    "trainer": ["data", "models", "job"],
    "cli": ["data", "models", "job", "trainer"],
}
# Where `#include "..."` looks.
INCLUDE_ROOTS = ("include/", "", "apps/")
# The only files of the runtime that may know whether they run on sockets or in the simulator.
DRIVERS = re.compile(r"hemiola/runtime/(\w+/)?(real_node|simulate\w*|worker_slot)\.\w+")

# Folders whose code must not use clocks, threads, sockets, files or its own source of randomness.
PURE = {"core", "cluster", "table", "average", "steps", "models"}
IMPURE_HEADERS = re.compile(
    r"<(thread|chrono|random|mutex|shared_mutex|condition_variable|future|fstream|filesystem|ctime"
    r"|time\.h|pthread\.h|unistd\.h|poll\.h|fcntl\.h|sys/(socket|epoll|time|un|eventfd)\.h"
    r"|(netinet|arpa)/\w+\.h)>")

# Each entry has a description, patterns for the call and the files that may make it, and advice.
BANNED_CALLS = [
    ("a clock call", r"\b\w+_clock::now|\bclock_gettime\b|\bgettimeofday\b|\bstd::time\(",
     r"hemiola/(net/|control/|events/(event_stream|terminal_listener)|runtime/files/emergency_)"
     r"|apps/(cli/training_commands|trainer/trainer)\.cc",
     "take `now` as an argument or ask the WorkerPort"),
    ("a random device or a standard library generator",
     r"\bstd::(random_device|mt19937\w*)|\bs?rand\(",
     r"hemiola/net/", "take a seed and use core/random.h"),
    ("a thread", r"\bstd::j?thread\b(?!::)|\bstd::async\b|\bpthread_create\b",
     r"hemiola/(net/|runtime/node/(real_node|preparation)\.|events/terminal_)"
     r"|hemiola/runtime/files/(record_files|emergency_checkpoint)\."
     r"|hemiola/control/(membership_store|output_buffer)\."
     r"|apps/data/files/thread_runner\.",
     "only net/ starts threads; post it to a Node"),
    ("a socket", r"(?<!\w)::socket\(|\bepoll_create1?\(",
     r"hemiola/net/", "only net/ opens sockets"),
    ("an environment variable", r"\b(secure_)?getenv\b|\bsetenv\b",
     r"apps/cli/program\.cc|hemiola/(control|agent)/",
     "read it in cli/program.cc and pass an option"),
]

# Headers that are slow to compile. Only one source file per folder may include each of them.
HEAVY_HEADERS = ["CLI/", "toml++/", "spdlog/"]

# Source files that may lack a header or a test (see has_companion_file), each with the reason.
EXCEPTIONS = {
    "apps/cli/program.cc": "the whole program: tests/cli/command_line_test.py",
    "apps/cli/training_commands.cc": "complete commands: tests/cli",
    "apps/cli/watching.cc": "needs a running job: python/tests/sharing_test.py",
    "apps/data/options.cc": "settings: job/job_test.cc",
    "apps/models/list.cc": "the list of models: job/job_test.cc",
    "apps/models/model.cc": "one function that job/load_vectors_test.cc uses",
    "apps/models/predictor.cc": "needs saved models: cli/predict_test.cc",
    "hemiola/agent/unnamed_launcher.cc": "with its attacker: launcher/hostile_peer_test.cc",
    "hemiola/average/groups/groups.cc":
        "tested in a job: tests/averaging/average_groups_test.cc",
    "hemiola/average/groups/member.cc":
        "needs its controller: tests/averaging/average_groups_test.cc",
    "hemiola/average/groups/trade.cc":
        "a part of GroupController: tests/averaging/average_groups_test.cc",
    "hemiola/agent/python_hook.cc": "tested in a job: python/tests/unchanged_test.py",
    "hemiola/average/leaver.cc": "tested in mean_at_start_test.cc",
    "hemiola/average/replicas/model_link.cc":
        "tested in a job: tests/averaging/average_borrowed_test.cc",
    "hemiola/average/replicas/options.cc": "settings: job/sync_test.cc",
    "hemiola/average/replicas/strategy.cc":
        "tested in a job: tests/averaging/average_mean_test.cc",
    "hemiola/average/schemes/chunk_exchange.cc":
        "tested in a job: tests/averaging/average_chunks_test.cc",
    "hemiola/average/schemes/diloco.cc":
        "tested in a job: tests/averaging/average_diloco_test.cc",
    "hemiola/average/schemes/gossip.cc":
        "tested in a job: tests/averaging/average_gossip_test.cc",
    "hemiola/average/schemes/mean_in_place.cc":
        "tested in a job: tests/averaging/average_borrowed_test.cc",
    "hemiola/average/schemes/mean_rounds.cc":
        "tested in a job: tests/averaging/average_mean_test.cc",
    "hemiola/average/schemes/merging.cc":
        "tested in a job: tests/averaging/average_merge_test.cc",
    "hemiola/average/state_machine.cc":
        "tested in a job: tests/averaging/average_mean_test.cc",
    "hemiola/cluster/failures/link_monitor.cc": "a part of the state machine: scenario_test.cc",
    "hemiola/cluster/membership/membership_planner.cc":
        "a part of the state machine: scenario_test.cc",
    "hemiola/config/scheme.cc": "one of the settings of job/sync_test.cc",
    "hemiola/config/written_settings.cc": "tested in engine_settings_test.cc",
    "hemiola/core/error.cc": "tested in exit_status_test.cc",
    "hemiola/agent/agent.cc": "needs real processes: python/tests/fleet_test.py",
    "hemiola/agent/agent_policy.cc": "tested with the launcher: launcher/job_test.cc",
    "hemiola/agent/folder_copy.cc": "tested with its sender: launcher/shared_folder_test.cc",
    "hemiola/launcher/fleet.cc": "needs real processes: python/tests/fleet_test.py",
    "hemiola/launcher/hosts.cc": "needs real processes: python/tests/fleet_test.py",
    "hemiola/agent/join.cc": "needs real processes: python/tests/fleet_test.py",
    "hemiola/agent/uplink.cc": "needs real processes: python/tests/fleet_test.py",
    "hemiola/control/uploads.cc": "tested with its receiver: results_test.cc",
    "hemiola/agent/workspace.cc": "tested with its receiver: results_test.cc",
    "hemiola/launcher/blame.cc": "a part of the policy: job_policy_test.cc",
    "hemiola/control/process_state.cc": "a part of the policy: job_policy_test.cc",
    "hemiola/control/work_notes.cc": "needs real processes: python/tests/run_faults_test.py",
    "hemiola/agent/node_process.cc": "a part of the agent: supervisor_test.cc",
    "hemiola/control/run_identity.cc": "a part of the supervisor: supervisor_test.cc",
    "hemiola/control/membership_store.cc": "needs its server: agent/membership_server_test.cc",
    "hemiola/control/supervisor_link.cc": "a part of the supervisor: supervisor_test.cc",
    "hemiola/launcher/restart_rule.cc": "tested in job_policy_test.cc",
    "hemiola/launcher/shared_files.cc": "tested with their transfer: shared_folder_test.cc",
    "hemiola/launcher/launch.cc": "needs real processes: python/tests/contract_test.py",
    "hemiola/net/channel.cc": "needs a connection: connector_test.cc",
    "hemiola/control/membership_frames.cc": "a part of the store: membership_store_test.cc",
    "hemiola/control/this_process.cc": "needs real processes: tests/cli/verdict_test.py",
    "hemiola/net/openssl_memory.cc": "needs `ulimit -v`: tests/cli/bad_input_test.py",
    "hemiola/record/node_recorder.cc": "tested in a job: tests/runs/record_survival_test.cc",
    "hemiola/record/node_totals.cc": "a part of the diagnosis: diagnosis_test.cc",
    "hemiola/record/state_machine.cc": "tested in a job: tests/runs/record_survival_test.cc",
    "hemiola/events/event_stream.cc": "its header is events.h",
    "hemiola/events/terminal_listener.cc": "its header is events.h: event_stream_test.cc",
    "hemiola/runtime/simulate.cc": "its header is run.h",
    "hemiola/sim/worker.cc": "runs only inside a World: world_test.cc",
    "hemiola/steps/audit.cc": "tested in a job: tests/steps/audits_test.cc",
    "hemiola/steps/coordinator.cc": "tested in a job: tests/steps",
    "hemiola/steps/fixed_point.cc": "tested in accumulator_test.cc",
    "hemiola/steps/machine_sum.cc": "tested in chunked_sum_test.cc",
    "hemiola/steps/machines.cc": "tested in chunked_sum_test.cc",
    "hemiola/steps/arrival_barrier.cc": "tested in a job: tests/steps",
    "hemiola/steps/node_steps.cc": "tested in a job: tests/steps",
    "hemiola/steps/rows/exchange.cc": "tested in a job: tests/steps/row_faults_test.cc",
    "hemiola/steps/rows/messages.cc": "tested in a job: tests/steps/row_faults_test.cc",
    "hemiola/steps/second_opinions.cc": "tested in a job: tests/steps/audits_test.cc",
    "hemiola/steps/state_machine.cc": "tested in a job: tests/steps",
    "hemiola/steps/sum_simd.cc": "tested in accumulator_test.cc",
    "hemiola/table/access/call_poster.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/access/rotated_access.cc":
        "needs other nodes: tests/tables/placement_sweep_test.cc",
    "hemiola/table/access/cached_access.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/access/sharded_access.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/access/step_access.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/access/step_rows.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/cache/backlog_detector.cc": "in a job: tests/runs/slow_link_test.cc",
    "hemiola/table/cache/owner_links.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/cache/cache_evictor.cc": "needs other nodes: tests/tables/table_scale_test.cc",
    "hemiola/table/cache/row_cache.cc": "needs other nodes: tests/tables/table_scale_test.cc",
    "hemiola/table/cache/row_fetcher.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/cache/update_sender.cc": "needs other nodes: tests/tables/table_coding_test.cc",
    "hemiola/table/client.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/clock_tree.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/node_table.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/owner/push_applier.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/owner/row_server.cc": "needs other nodes: tests/tables/placement_sweep_test.cc",
    "hemiola/table/recovery/handover.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/recovery/lost_rows.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/recovery/recovery.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/recovery/snapshot.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/rotation/rotated_backups.cc":
        "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/rotation/rotation.cc": "needs other nodes: tests/tables/placement_sweep_test.cc",
    "hemiola/table/row_service.cc": "needs other nodes: tests/tables/placement_sweep_test.cc",
    "hemiola/table/safe_points.cc": "needs other nodes: tests/tables/table_survival_test.cc",
    "hemiola/table/services.cc": "needs other nodes: tests/tables/many_tables_test.cc",
    "hemiola/table/cache/cache_budget.cc": "needs other nodes: tests/tables/many_tables_test.cc",
    "hemiola/table/state_machine.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/worker_calls.cc": "needs other nodes: tests/tables/sweep_test.cc",
    "hemiola/table/options/options.cc": "rotated tables: table/table_set_test.cc",
    "hemiola/table/store/frozen_rows.cc": "tested in steps/rows/held_rows_test.cc",
    "hemiola/table/store/partition.cc": "a part of RowStore: row_store_test.cc",
    "hemiola/transfer/download.cc": "the oracle in state_machine_test.cc",
    "hemiola/transfer/files.cc": "the oracle in state_machine_test.cc",
    "hemiola/transfer/snapshot.cc": "the oracle in state_machine_test.cc",
}
# Files in pure folders that may have catch blocks, each with the reason.
CATCHES = {
    "hemiola/core/error_of.h": "it is for blocking code",
    "hemiola/core/node_core.cc": "non-finite values are detected deep inside a state machine",
    "hemiola/average/state_machine.cc": "a malformed message is dropped with a log line",
    "hemiola/average/leaver.cc": "a malformed message is dropped with a log line",
    "hemiola/table/access/call_poster.cc": "its destructor waits for calls that may fail",
}

# Files in pure folders that may use a mutex, because they hold memory that a node's workers share
# with its event loop. No lock is held while a thread waits for a call, so in the simulator, which
# has one thread, every lock is free.
LOCKS = {
    "hemiola/table/cache/row_cache.h",
    "hemiola/table/node_table.h",
    "hemiola/table/rotation/rotated_partitions.h",
    "hemiola/table/store/frozen_rows.h",
    "hemiola/table/store/row_store.cc",
    "hemiola/table/store/row_store.h",
}

# Files that may have mutable static variables, each with the reason.
STATICS = {
    "apps/cli/training_commands.cc": "a signal handler can only access global state",
    "hemiola/core/memory/bytes.cc": "a process-wide allocator for messages, like malloc",
    "hemiola/net/socket.cc": "a fork() handler can only access global state",
    "hemiola/net/stop_signals.cc": "a signal handler can only access global state",
}

CPP_SUFFIXES = (".h", ".cc")
TEXT_SUFFIXES = CPP_SUFFIXES + (".py", ".sh", ".cmake", ".md", ".toml", ".txt", ".json", ".yml")


def folder_of(path):
    """The layer that a file belongs to; empty for tests, benches, examples and the like."""
    found = re.match(r"(?:include/hemiola(?:/unstable)?|hemiola|apps)/(?!unstable)(\w+)/", path)
    return found.group(1) if found else "api" if path.startswith("include/") else ""


def included_file(name, files):
    """The path that `#include "name"` means, or None."""
    return next((root + name[1:-1] for root in INCLUDE_ROOTS if root + name[1:-1] in files), None)


class File:
    """A file's text, and for C++ the same with comments and literals blanked out."""

    def __init__(self, root, path):
        self.path = path
        self.text = (root / path).read_text(encoding="utf-8", errors="replace")
        self.lines = self.text.splitlines()
        self.suffix = Path(path).suffix
        self.is_cpp = self.suffix in CPP_SUFFIXES
        self.code = blank_comments_and_literals(self.text) if self.is_cpp else self.text
        self.code_lines = self.code.splitlines()
        self.folder = folder_of(path)
        self.is_test = self.is_cpp and ("_test." in path or "_fuzz." in path or "test_" in path
                                        or "_for_test" in path)

    def includes(self):
        """Yields (line number, included name). The name keeps its quotes or brackets."""
        for number, line in enumerate(self.lines, 1):
            found = re.match(r'\s*#\s*include\s*(["<][^">]+[">])', line)
            if found and self.path.startswith("examples/"):  # each is a separate project
                yield number, found.group(1).replace('"', f'"{Path(self.path).parent}/', 1)
            elif found:
                yield number, found.group(1)

    def matches(self, pattern):
        for number, line in enumerate(self.code_lines, 1):
            if re.search(pattern, line):
                yield number


def blank_matches(pattern, text, flags=0, keep="\n"):
    """Replaces each match with spaces, so that the remaining text keeps its position."""
    return re.sub(pattern, lambda m: re.sub(f"[^{keep}]", " ", m.group()), text, flags=flags)


def blank_comments_and_literals(text):
    """Replaces comments and the contents of literals with spaces, and keeps the line breaks."""
    token = (r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'
             r"(?<![0-9a-fA-F])'(?:\\.|[^'\\\n])+'")
    return blank_matches(token, text, re.DOTALL, keep="\n\"'")


def read_tree(root):
    listed = subprocess.run(
        ["git", "-C", str(root), "ls-files", "--cached", "--others", "--exclude-standard"],
        capture_output=True, text=True, check=False)
    if listed.returncode == 0:
        paths = listed.stdout.splitlines()
    else:
        paths = [str(p.relative_to(root)) for p in root.rglob("*")
                 if not re.match(r"(\.git|\.venv|build[^/]*|runs)(/|$)", str(p.relative_to(root)))]
    wanted = [p for p in sorted(set(paths)) if (root / p).is_file()
              and (p.endswith(TEXT_SUFFIXES) or Path(p).name in ("Makefile", "run"))]
    return {p: File(root, p) for p in wanted}


# ---- the rules: each yields (path, line, text) ---------------------------------------------


def columns(files):
    for f in files.values():
        if f.suffix in (".md", ".json") or re.fullmatch(r"(requirements.*|.*tiers)\.txt", f.path):
            continue
        for number, line in enumerate(f.lines, 1):
            if len(line) > COLUMNS:
                yield f.path, number, f"{len(line)} columns; break the line at {COLUMNS}"


def cpp_functions(code):
    """Yields (first line, last line) of each outermost pair of braces whose head has parentheses.
    """
    code = blank_matches(r"(?m)^\s*#(?:[^\n\\]|\\.|\\\n)*", code)
    scopes, start, head_at, inside = [], None, 0, 0
    for at, char in enumerate(code):
        if char == "{":
            head = blank_matches(r"^\s*(public|private|protected)\s*:", code[head_at:at])
            if inside == 0:
                scope = re.search(r"\b(namespace|class|struct|union|enum)\b[^()]*$", head)
                if "(" in head and not scope:
                    start, inside = head_at + len(head) - len(head.lstrip()), 1
                else:
                    scopes.append("{")
            else:
                inside += 1
            head_at = at + 1
        elif char == "}":
            head_at = at + 1
            if inside > 0:
                inside -= 1
                if inside == 0:
                    yield code.count("\n", 0, start) + 1, code.count("\n", 0, at) + 1
            elif scopes:
                scopes.pop()
        elif char == ";" and inside == 0:
            head_at = at + 1


def function_length(files):
    for f in files.values():
        if f.is_cpp:
            spans = cpp_functions(f.code)
        elif f.suffix == ".py":
            spans = [(n.lineno, n.end_lineno) for n in ast.walk(ast.parse(f.text))
                     if isinstance(n, (ast.FunctionDef, ast.AsyncFunctionDef))]
        else:
            continue
        for first, last in spans:
            if last - first + 1 > FUNCTION_LINES:
                yield f.path, first, (f"a function of {last - first + 1} lines; split it into "
                                      f"functions of at most {FUNCTION_LINES} lines")


def layer_violation(f, target):
    """Why the file `f` may not include the file at the path `target`; None if it may."""
    folder, is_public = folder_of(target), target.startswith("include/")
    if f.path.startswith("include/") and not is_public:
        return f"a public header includes {target}, which is not installed"
    if not f.path.startswith("apps/"):
        if target.startswith("apps/"):
            return f"the engine includes {target}; it must not depend on an application"
        if folder in ("net", "sim") and f.folder == "runtime" and not f.is_test:
            return None if DRIVERS.fullmatch(f.path) else f"only a driver may include {folder}"
        allowed = ENGINE_LAYERS[f.folder] + ["api"] + ["sim"] * f.is_test
    elif target.startswith("apps/"):
        allowed = APPLICATION_LAYERS[f.folder]
    elif is_public or f.is_test:
        return None
    else:
        return f"an application includes {target}; use the public headers in include/hemiola"
    if folder in allowed + [f.folder]:
        return None
    return f"{f.folder} includes {folder}; it may only include {', '.join(allowed) or 'the API'}"


def layers(files):
    for f in files.values():
        if not f.folder:
            continue
        if f.folder not in (APPLICATION_LAYERS if f.path.startswith("apps/") else ENGINE_LAYERS):
            yield f.path, 1, f"folder {f.folder} is not in any layer; add it in tests/tidy.py"
            continue
        for number, name in f.includes():
            target = included_file(name, files)
            if target and (violation := layer_violation(f, target)):
                yield f.path, number, violation


def include_paths(files):
    for f in files.values():
        if not f.is_cpp:
            continue
        for number, name in f.includes():
            if name.startswith('"') and not included_file(name, files):
                yield f.path, number, f'{name} is not a project file; write "hemiola/folder/file.h"'
        if f.suffix == ".h" and "#pragma once" not in f.text:
            yield f.path, 1, "no include guard; write #pragma once after the opening comment"


def purity(files):
    for f in files.values():
        if f.folder in PURE and not f.is_test:
            for number, name in f.includes():
                if IMPURE_HEADERS.fullmatch(name) and not (f.path in LOCKS and "mutex" in name):
                    yield f.path, number, (f"{f.folder} includes {name}; pure code must take "
                                           "time, randomness and data as arguments")
            for number in [] if f.path in CATCHES else f.matches(r"\bcatch\s*\("):
                yield f.path, number, "a catch block in pure code; return failures as values"


def banned_calls(files):
    for f in files.values():
        if not f.folder or f.is_test:
            continue
        for what, pattern, where, instead in BANNED_CALLS:
            if not re.match(where, f.path):
                for number in f.matches(pattern):
                    yield f.path, number, f"{what}; {instead}"


def ownership(files):
    for f in files.values():
        if f.is_cpp:
            for number in f.matches(r"(?<!<)\bnew\b|(?<!=)(?<!= )\bdelete\b(?!;)"):
                yield f.path, number, "new or delete; use unique_ptr or a container"


def mutable_statics(files):
    """Finds mutable static and global variables. Static functions and constants are allowed."""
    inner = (r"^\s*(?:inline\s+)?(?:static|thread_local)\b(?!.*\bconst(expr|init)?\b)"
             r"[^()=;{]*[=;{]")
    other = ("using|return|class|struct|enum|union|namespace|template|typedef|concept|friend|extern"
             "|static|public|private|protected|case|default|else|goto")
    outer = (rf"^(?!(?:{other})\b)(?!.*\bconst(expr)?\b)"
             r"(?:inline\s+)?[A-Za-z_][\w:<>, ]*[\s*&]+\w+\s*(?:=[^=].*|\{.*\})?;")
    for f in files.values():
        if f.is_cpp and f.folder and f.path not in STATICS:
            for number in sorted(set(f.matches(inner)) | set(f.matches(outer))):
                yield f.path, number, "a mutable static or global variable; pass it explicitly"


def has_companion_file(stem, ending, files):
    """The first words of `stem` suffice: world.h counts as the header of world_faults.cc."""
    folder, _, name = stem.rpartition("/")
    words = name.split("_")
    prefixes = ["_".join(words[:n]) for n in range(len(words), 0, -1)]
    if folder.startswith("hemiola/runtime") and ending == "_test.cc":
        return "hemiola/runtime/run_test.cc" in files  # its parts are tested through the public API
    if folder.count("/") > 1 or folder.endswith("/codec"):
        prefixes.append(folder.rpartition("/")[2])  # kge.h counts for models/kge/batch.cc
    places = [folder, *(f"include/hemiola{part}{below}" for part in ("", "/unstable")
                        for below in ("", folder.removeprefix("hemiola")))]
    return any(f"{place}/{prefix}{ending}" in files for place in places for prefix in prefixes)


def companions(files):
    """Each source file needs a header and a test, which it may share with related files."""
    unused_exceptions = set(EXCEPTIONS)
    for f in files.values():
        if f.suffix != ".cc" or not f.folder or f.is_test or f.path.endswith("/main.cc"):
            continue
        stem = f.path[:-3]
        missing = [stem + e for e in (".h", "_test.cc")
                   if not has_companion_file(stem, e, files)]
        if missing and f.path in EXCEPTIONS:
            unused_exceptions.discard(f.path)
        elif missing:
            yield f.path, 1, (f"{' and '.join(missing)} missing; add it, or give a reason in "
                              "EXCEPTIONS in tests/tidy.py")
    if "tests/tidy.py" in files:
        for path in sorted(unused_exceptions):
            yield "tests/tidy.py", 1, f"{path} no longer needs an exception; remove its entry"


def unused_headers(files):
    included = {included_file(name, files) for f in files.values() if f.is_cpp
                for _, name in f.includes()}
    for f in files.values():
        if f.suffix == ".h" and f.path not in included and f.path != "include/hemiola/hemiola.h":
            yield f.path, 1, "this header is not included anywhere; use it or remove it"


def heavy_headers(files):
    users = {}
    for f in files.values():
        if f.is_cpp and f.folder and not f.is_test:
            for number, name in f.includes():
                for heavy in HEAVY_HEADERS:
                    if name.startswith("<" + heavy):
                        users.setdefault((heavy, f.folder), {}).setdefault(f.path, number)
    for (heavy, _), paths in users.items():
        headers = [p for p in paths if p.endswith(".h")]
        for path in headers or sorted(paths)[1:]:
            yield path, paths[path], (f"{heavy} is slow to compile; include it in only one "
                                      "source file per folder, behind a simple interface")


def leftover_marks(files):
    for f in files.values():
        for number, line in enumerate(f.lines, 1):
            if re.search(r"\b(FIX" r"ME|TO" r"DO|XX" r"X|HA" r"CK)\b", line):
                yield f.path, number, "a leftover marker; resolve it, or explain why it remains"


def local_paths_and_review_remarks(files):
    """Finds paths that exist on only one machine, and remarks addressed to a change's reviewer."""
    paths = r"(?<![\w.])/(home|root|work|mnt|Users)/\w"
    words = r"(?i)\bas (requested|discussed)\b|\basked (me|us) to\b"
    for f in files.values():
        for number, line in enumerate(f.lines, 1):
            if re.search(paths, line):
                yield f.path, number, "a machine-specific path; make it relative or an option"
            if f.path not in ("tests/tidy.py", "tests/tidy_test.py") and re.search(words, line):
                yield f.path, number, "a remark to a reviewer; move it to the commit message"


def anchors(text):
    """The anchors that GitHub generates for the headings of a Markdown document."""
    headings = re.findall(r"(?m)^#+ +(.*)$", re.sub(r"(?s)```.*?```", "", text))
    return {re.sub(r"[^\w\- ]", "", h.strip().lower()).replace(" ", "-") for h in headings}


def dead_links(files, root):
    for f in files.values():
        if f.suffix != ".md":
            continue
        text = blank_matches(r"(?s)```.*?```|`[^`\n]*`", f.text)
        for found in re.finditer(r"\]\(([^)\s]+)\)", text):
            link = found.group(1)
            if re.match(r"[a-z]+:", link):
                continue
            target, _, anchor = link.partition("#")
            path = (root / f.path).parent / target if target else root / f.path
            number = text.count("\n", 0, found.start()) + 1
            if not path.exists():
                yield f.path, number, f"a dead link to {target}; link to an existing file"
            elif anchor and path.suffix == ".md" and anchor not in anchors(path.read_text()):
                yield f.path, number, f"a dead link to #{anchor}; no such heading exists"


def test_names(files):
    for f in files.values():
        if f.is_cpp:
            for number, line in enumerate(f.code_lines, 1):
                found = re.match(r"TEST(?:_[FP])?\(\s*\w+,\s*(\w+)\)", line)
                if found and "_" not in found.group(1).strip("_"):
                    yield f.path, number, (f"test name {found.group(1)}; write a sentence: "
                                           "A_relocated_key_is_answered_by_its_new_owner")


RULES = [columns, function_length, layers, include_paths, purity, banned_calls,
         ownership, mutable_statics, companions, unused_headers, heavy_headers, leftover_marks,
         local_paths_and_review_remarks, test_names]


def complaints(root):
    files = read_tree(root)
    found = [c for rule in RULES for c in rule(files)] + list(dead_links(files, root))
    return len(files), sorted(set(found))


def main(args):
    root = Path(args[0]).resolve() if args else Path(__file__).resolve().parent.parent
    count, found = complaints(root)
    for path, number, text in found:
        print(f"{path}:{number}: {text}")
    print(f"tidy: {count} files checked, violations: {len(found)}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
