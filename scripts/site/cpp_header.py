"""Turns a public header into a page of the C++ reference.

The headers have plain comments instead of Doxygen's markup, and clang-format gives them a regular
layout, so lines and brackets are enough to find the declarations. A comment directly above a
declaration describes it, and any other comment is a paragraph of its own. A class gets a heading
for each documented public member. Structs and enums are shown whole, with their comments.
"""

import html
import itertools
import re
import textwrap

NOT_SHOWN = re.compile(r"#|namespace [\w:]+ \{$|\}  // namespace|(class|struct) \w+;$|friend ")
INTERNAL_NAMESPACE = re.compile(r"(?ms)^namespace (runtime|detail) \{$.*?^\}.*?$")
CLASS = re.compile(r"(?ms)(.*?^class [^\n]*\{)\n(.*)\n\};")


def to_markdown(header):
    return "\n\n".join(sections(INTERNAL_NAMESPACE.sub("", header).splitlines(), "##")) + "\n"


def without_comments(code):
    return re.sub(r'''"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])'|//.*''', "", code)


def is_complete(code):
    code = without_comments(code).rstrip()
    depth = sum(map(code.count, "({")) - sum(map(code.count, ")}"))
    return depth == 0 and code.endswith((";", "}"))


def groups(lines):
    """Yields each comment's lines with the declarations that follow it, up to an empty line."""
    comment, declarations, unfinished = [], [], ""
    for line in [*lines, ""]:
        if unfinished or (line and not line.startswith("//") and not NOT_SHOWN.match(line)):
            unfinished += line + "\n"
            if is_complete(unfinished):
                declarations.append(unfinished.rstrip())
                unfinished = ""
            continue
        if declarations or (comment and not line.startswith("//")):
            yield comment, declarations
            comment, declarations = [], []
        if line.startswith("//"):
            comment.append(line[3:])
    if unfinished:
        raise ValueError(f"cannot find the end of this declaration:\n{unfinished}")


def name_of(declaration):
    code = re.sub(r"(?m)^(template|requires) .*\n|\[\[\w+\]\] ", "", without_comments(declaration))
    found = (re.match(r"(?:enum class|enum|class|struct|using|concept) ([\w:]+)", code)
             or re.search(r"(operator ?(?:\(\)|[^(]+)|~?\w+)(?:\(| =|;|\{)",
                          re.sub(r"std::function<.*?\)>", "", code)))
    return found[1] if found else code.split()[0]


def prose(comment):
    """Yields a comment as Markdown. Indented examples and lists keep their layout."""
    for is_text, lines in itertools.groupby(comment, lambda line: not line.startswith("  ")):
        text = textwrap.dedent("\n".join(lines)).strip("\n")
        if not is_text:
            yield f"```{'cpp' if re.search(r'[)}];', text) else 'text'}\n{text}\n```"
        elif text:
            yield re.sub(r"`[^`]*`|[<>&]",
                         lambda found: found[0] if found[0][0] == "`" else html.escape(found[0]),
                         text)


def public_lines(body):
    lines, is_public = [], False
    for line in body.splitlines():
        if re.fullmatch(r" (public|protected|private):", line):
            is_public = line == " public:"
        elif is_public:
            lines.append(line[2:])
    return lines


def sections(lines, heading):
    for comment, declarations in groups(lines):
        if not declarations:
            if heading != "##":  # inside a class, such a comment introduces a group of members
                yield "---"
            yield from prose(comment)
            continue
        names = list(dict.fromkeys(map(name_of, declarations)))
        yield f"{heading} " + ", ".join(f"`{name}`" for name in names)
        whole_class = CLASS.fullmatch(declarations[0]) if len(declarations) == 1 else None
        code = whole_class[1].removesuffix(" {") if whole_class else "\n".join(declarations)
        yield f"```cpp\n{code}\n```"
        yield from prose(comment)
        if whole_class:
            yield from sections(public_lines(whole_class[2]), heading + "#")
