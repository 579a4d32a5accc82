"""Checks the code blocks that are not complete files against the SDK. All pages share one run of each compiler."""
import ast
import functools
import re
import shutil
import textwrap
from pathlib import Path

import toolchains
from page import ROOT, Failure

CONTEXT = Path(__file__).parent / "context"
TESTED_CODE = ("examples", "tests", "participant-sdk/go/integration", "participant-sdk/python/tests")
SUFFIXES = {"python": (".py",), "go": (".go",), "java": (".java",), "typescript": (".ts",), "cpp": (".cc", ".h")}


def without_indentation(text):
    return "".join(f"\n{line.strip()}" for line in text.splitlines() if line.strip()) + "\n"


@functools.cache
def tested_code(language):
    files = (path for directory in TESTED_CODE for path in (ROOT / directory).rglob("*")
             if path.suffix in SUFFIXES[language] and not path.is_relative_to(CONTEXT.parent)
             and "node_modules" not in path.parts)
    return "".join(without_indentation(path.read_text()) for path in files)


def fragments_of(page, language):
    """Returns the page's fragments, except for excerpts of its own files or of code that other tests run."""
    blocks = [block for block in page.blocks if block.kind == language]
    own_files = "".join(without_indentation(block.text) for block in blocks if block.file and not block.is_skipped)
    return [block for block in blocks
            if block.is_fragment and without_indentation(block.text) not in own_files + tested_code(language)]


def context_of(name, language):
    path = CONTEXT / language / (name + SUFFIXES[language][-1])
    return path.read_text() if path.exists() else ""


def line_of(block):
    """Returns the page and the number of the block's first line."""
    page, _, fence = block.place.rpartition(":")
    return page, int(fence) + 1


def java_source(block, name, imports):
    """Returns a class whose line numbers are those of the page. A fragment with an annotation declares members."""
    has_members = block.text.startswith("@")
    opening, closing = ("", "") if has_members else ("void fragment() throws Exception {", "}")
    padding = "\n" * (line_of(block)[1] - 1)
    return f"{imports} class {name} extends Common {{ {opening}{padding}{block.text}{closing}}}\n"


def check_java(fragments, _, directory):
    common = context_of("common", "java")
    imports = " ".join(re.findall(r"(?m)^import .*;", common))
    (directory / "Common.java").write_text(common)

    for page, blocks in fragments.items():
        for block in blocks:
            name = f"{page.key}_line{line_of(block)[1]}"
            (directory / f"{name}.java").write_text(java_source(block, name, imports))

    libraries = toolchains.JAVA_BUILD / "vow-tests/dependency/*"
    status, output = toolchains.run(["javac", "-proc:none", "-cp", libraries, *directory.glob("*.java")], directory)
    if status != 0:
        raise Failure(output)


def check_typescript(fragments, _, directory):
    toolchains.write_npm_package(directory)
    (directory / "common.ts").write_text(context_of("common", "typescript"))

    # Each fragment is a module whose line numbers are those of the page.
    for page, blocks in fragments.items():
        for block in blocks:
            line = line_of(block)[1]
            (directory / f"{page.key}_line{line}.ts").write_text("\n" * (line - 1) + block.text + "export {};\n")

    flags = ["--noEmit", "--strict", "--skipLibCheck", "--experimentalDecorators", "--module", "node20", "--types", "node"]
    status, output = toolchains.run(["node_modules/.bin/tsc", *flags, *directory.glob("*.ts")], directory)
    if status != 0:
        raise Failure(output)


CPP_INCLUDE = re.compile(r"(?m)^#include .*$")
CPP_DEFINITION = re.compile(r"(?m)^(template|namespace|TEST|(?!if|for|while|else|switch)\w[\w:<>&*, ]* [\w:]+\([^\[]*?\) \{$)")


def cpp_definition(block):
    page, line = line_of(block)
    code = f'#line {line} "{page}"\n{CPP_INCLUDE.sub("", block.text)}'
    if CPP_DEFINITION.search(block.text):
        return f"namespace line_{line} {{\n{code}}}\n"
    result = "asio::awaitable<void>" if "co_await" in block.text else "void"
    return f"{result} line_{line}() {{\n{code}}}\n"


def check_cpp(fragments, options, directory):
    head, body = context_of("common", "cpp"), ""
    for page, blocks in fragments.items():
        context = context_of(page.key, "cpp")
        for text in [context, *(block.text for block in blocks)]:
            head += "".join(f"{include}\n" for include in CPP_INCLUDE.findall(text))
        body += f"namespace page_{page.key} {{\n{CPP_INCLUDE.sub('', context)}{''.join(map(cpp_definition, blocks))}}}\n"
    (directory / "fragments.cc").write_text(head + body)

    variables = toolchains.cpp_environment(options.prefix, directory)
    _, flags = toolchains.run(["pkg-config", "--cflags", "vow-sdk-postgres", "vow-sdk-mysql"], directory, variables)
    command = [*toolchains.cpp_compiler(), "-std=c++20", "-w", "-c", "-fsyntax-only", *flags.split(), "fragments.cc"]
    status, output = toolchains.run(command, directory, variables)
    if status != 0:
        raise Failure(output)


GO_IMPORT = re.compile(r'(?m)^import (?:\([^)]*\)|.*")$')


def go_file(block, context):
    """Returns a file with the imports of the context. A fragment has either declarations or statements."""
    page, line = line_of(block)
    own_imports = re.findall(r'(?:\w+ )?"[^"]+"', "".join(GO_IMPORT.findall(block.text)).replace("import ", ""))
    shared_imports = re.findall(r'(?:\w+ )?"[^"]+"', "".join(GO_IMPORT.findall(context)).replace("import ", ""))
    head = "package fragments\n" + "".join(f"import {name}\n" for name in sorted({*own_imports, *shared_imports}))

    text = GO_IMPORT.sub(lambda match: "\n" * match[0].count("\n"), block.text)
    code = f"//line {ROOT / page}:{line}\n{text}"
    if re.search(r"(?m)^func ", text) or not re.search(r"(?m)^(?!type |var |const )\w", text):
        return head + code
    return f"{head}func _() error {{\n{code}panic(0)\n}}\n"


def check_go(fragments, _, directory):
    toolchains.write_go_module(directory)
    for page, blocks in fragments.items():
        package = directory / page.key
        package.mkdir()
        contexts = {name: context_of(name, "go") for name in ("common", page.key)}
        for name, context in contexts.items():
            (package / f"{name}_context.go").write_text(context or "package fragments\n")
        for block in blocks:
            (package / f"line{line_of(block)[1]}.go").write_text(go_file(block, "".join(contexts.values())))

    # The build always fails, because of unused imports. With -e, it also reports every other error.
    _, output = toolchains.run(["go", "build", "-gcflags=-e", "./..."], directory)
    ignored = r"^# |^go: downloading |imported( as \w+)? and not used|declared and not used"
    if errors := [line for line in output.splitlines() if not re.search(ignored, line)]:
        raise Failure("\n".join(errors))


MYPY_CONFIG = f"""[mypy]
mypy_path = {ROOT}/participant-sdk/python/src
cache_dir = {ROOT}/build/clients/cache/mypy-guide
check_untyped_defs = True
follow_imports = silent
disable_error_code = assignment, import-untyped, misc, no-redef, return, return-value, union-attr, used-before-def, var-annotated
"""


def python_module(block, contexts):
    """Returns a module whose line numbers are those of the page."""
    # The SDK passes a Saga to a parameter of this name. Without the annotation, mypy would accept any use of it.
    text = re.sub(r"(?m)^( *def \w+\(saga)(?=[,)])", r"\1: vow.Saga", block.text)
    text = re.sub(r"(?m)^( *async def \w+\(saga)(?=[,)])", r"\1: vow.AsyncSaga", text)
    imports = "; ".join(f"from {name} import *" for name in contexts)
    padding = "\n" * (line_of(block)[1] - 2)
    return f"{imports}{padding}async def fragment():\n{textwrap.indent(text, '    ')}    pass\n"


def is_placeholder(name, module):
    """Returns whether an undeclared name only stands for the application's code, and cannot hide a use of the SDK."""
    owners = (node.value for node in ast.walk(ast.parse(module)) if isinstance(node, ast.Attribute))
    return not name[0].isupper() and not any(isinstance(owner, ast.Name) and owner.id == name for owner in owners)


def check_python(fragments, _, directory):
    (directory / "mypy.ini").write_text(MYPY_CONFIG)
    shutil.copy(CONTEXT / "python/common.py", directory)
    pages = {}  # by the name of each fragment's file
    for page, blocks in fragments.items():
        contexts = [context_of(page.key, "python")]
        contexts += [block.text for block in page.blocks if block.kind == "python" and block.file]
        names = [f"{page.key}_context{index}" for index in range(len(contexts))]
        for name, context in zip(names, contexts):
            (directory / f"{name}.py").write_text(context)
        for block in blocks:
            file = f"{page.key}_line{line_of(block)[1]}.py"
            (directory / file).write_text(python_module(block, [*names, "common"]))
            pages[file] = page.name

    status, output = toolchains.run([toolchains.VENV / "bin/mypy", *pages], directory)
    if status not in (0, 1) or not re.search(r"(?m)^(Success|Found \d+ error)", output):
        raise Failure(output)

    errors = []
    for file, line, message in re.findall(r"(?m)^(\S+):(\d+): error: (.*)", output):
        undeclared = re.match(r'Name "(\w+)" is not defined', message)
        if not (undeclared and is_placeholder(undeclared[1], (directory / file).read_text())):
            errors.append(f"{pages.get(file, file)}:{line}: {message}")
    if errors:
        raise Failure("\n".join(errors))


def check(pages, language, options, directory):
    """Returns the number of fragments that needed the compiler. Raises Failure if one is wrong."""
    fragments = {page: blocks for page in pages if (blocks := fragments_of(page, language))}
    if fragments:
        checker = {"python": check_python, "go": check_go, "java": check_java, "typescript": check_typescript,
                   "cpp": check_cpp}[language]
        checker(fragments, options, directory)
    return sum(map(len, fragments.values()))
