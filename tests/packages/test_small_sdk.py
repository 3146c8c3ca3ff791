"""The npm package steadfast-workflows, in a project that has nothing else but the types of Node.js."""

import json
import shutil
import tarfile
from pathlib import Path

import pytest
from client import PATIENCE
from installed import started
from user import ROOT, User, one, passes

SOURCE = ROOT / "clients/workflows"
COMPILERS = ROOT / "node_modules/typescript", ROOT / "node_modules/typescript7"


@pytest.fixture(scope="module")
def tarball(packages):
    return packages / f"steadfast-workflows-{json.loads((SOURCE / 'package.json').read_text())['version']}.tgz"


@pytest.fixture(scope="module")
def project(tarball, programs, tmp_path_factory):
    user = User(tmp_path_factory.mktemp("small-sdk"), programs)
    (user.folder / "package.json").write_text("{}")
    passes(user.run("npm", "install", tarball))
    assert one(user.folder, "node_modules/[!.]*").name == "steadfast-workflows"
    (user.folder / "node_modules/@types").mkdir()
    (user.folder / "node_modules/@types/node").symlink_to(ROOT / "node_modules/@types/node")
    return user


@pytest.fixture(scope="module")
def address(project, program):
    with started(project, program) as server:
        yield f"127.0.0.1:{server.port}"


def test_it_has_each_module_with_its_types_and_nothing_to_build(tarball):
    with tarfile.open(tarball) as files:
        names = {name.removeprefix("package/") for name in files.getnames()}
        manifest = json.load(files.extractfile("package/package.json"))
    modules = [source.relative_to(SOURCE / "src").with_suffix("") for source in SOURCE.glob("src/**/*.ts")]
    compiled = {f"{folder}/{module}{ending}" for folder in ("dist", "dist/cjs") for module in modules for ending in (".js", ".d.ts")}
    compiled.add("dist/cjs/package.json")
    assert {name for name in names if not name.startswith("src/") and not name.endswith(".map")} == compiled | {"package.json", "README.md", "LICENSE"}
    assert not {"preinstall", "install", "postinstall"} & set(manifest.get("scripts", {}))


@pytest.mark.parametrize(("letter", "statement", "compiler"), [("m", "import {", COMPILERS[1]), ("c", "require(", COMPILERS[0])], ids=["esm", "commonjs"])
def test_a_strictly_typed_program_compiles_and_runs(project, address, letter, statement, compiler):
    source = shutil.copy(Path(__file__).with_name("orders.mts"), project.folder / f"orders.{letter}ts")
    passes(project.run(compiler / "bin/tsc", "--strict", "--exactOptionalPropertyTypes", "--module", "nodenext", "--target", "es2022", "--types", "node", source))
    program = project.folder / f"orders.{letter}js"
    assert statement in program.read_text()
    result = project.run("node", program, env={"STEADFAST_ADDRESS": address}, timeout=4 * PATIENCE)
    assert passes(result) == "42: shipped 7, approved by Ada\ntrue\n"


def test_import_and_require_get_the_same_classes(project):
    script = "import('steadfast-workflows').then((sdk) => console.log(sdk.StepError === require('steadfast-workflows').StepError, sdk.StepError.name))"
    assert passes(project.run("node", "-e", script)) == "true StepError\n"


SKIPPER = """
import { workflow } from 'steadfast-workflows';
import { startTestServer } from 'steadfast-workflows/testing';

const nap = workflow('nap', (ctx) => ctx.sleep('1 day').then(() => 'awake'));
startTestServer().then(async (server) => {
  const run = await (await server.serve({ workflows: [nap] })).start(nap);
  await server.skip('1 day');
  console.log((await run.result()).toUpperCase());
  await server.stop();
});
"""


@pytest.mark.parametrize("module", ["commonjs", "node16"])
def test_the_commonjs_build_has_types_and_runs(project, program, module):
    """ts-jest compiles with the first setting, which ignores the `exports` of a manifest."""
    (project.folder / "skipper.ts").write_text(SKIPPER)
    passes(project.run(COMPILERS[0] / "bin/tsc", "--strict", "--module", module, "--target", "es2022", "--types", "node", "skipper.ts"))
    result = project.run("node", "--no-experimental-require-module", "skipper.js", env={"STEADFAST_BINARY": str(program)})
    assert passes(result) == "AWAKE\n"


@pytest.mark.parametrize(("form", "bundle"), [("esm", "bundle.mjs"), ("cjs", "bundle.cjs")])
def test_a_minified_bundle_runs(project, program, form, bundle):
    (project.folder / "entry.mjs").write_text(SKIPPER)
    passes(project.run(ROOT / "node_modules/.bin/rolldown", "entry.mjs", "--platform", "node", "--minify", "--format", form, "--file", bundle))
    assert passes(project.run("node", bundle, env={"STEADFAST_BINARY": str(program)})) == "AWAKE\n"
