"""`tests/lint/small-sdk.js` finds each kind of fault that it looks for."""

import subprocess
from pathlib import Path


def test_it_finds_long_lines_circles_of_types_and_dependencies(tmp_path):
    (tmp_path / "src/run").mkdir(parents=True)
    (tmp_path / "package.json").write_text('{"peerDependencies": {"ms": "2"}, "devDependencies": {}}')
    (tmp_path / "src/a.ts").write_text(f"import type {{ B }} from './run/b.js';\n{'/' * 100}\n{'/' * 101}\n")
    (tmp_path / "src/run/b.ts").write_text("import 'node:fs';\nimport 'ms';\nexport type B = import('../a.js').A;\n")
    script = Path(__file__).resolve().parents[1] / "lint/small-sdk.js"
    done = subprocess.run(["node", script, "."], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.splitlines() == [
        "src/a.ts:3: the line has more than 100 columns",
        "src/run/b.ts: it imports the package ms",
        "a circle of imports: src/a.ts -> src/run/b.ts -> src/a.ts",
        "package.json: it has peerDependencies",
    ]
