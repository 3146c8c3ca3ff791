"""A Windows of the suite's own, under Wine."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest
from wine import EXE, RUNTIMES, Terminal, windows_path


@pytest.fixture(scope="session")
def wine_variables(tmp_path_factory):
    assert EXE.is_file(), f"{EXE} is missing: run `tests/platforms/build-for windows`, or set STEADFAST_WINDOWS_BINARY"
    prefix = tmp_path_factory.mktemp("wine")
    unwanted = ("STEADFAST_", "TEMPORAL_", "INNGEST_", "PYTHON", "WINE", "DISPLAY")
    variables = {name: value for name, value in os.environ.items() if not name.startswith(unwanted)} | {
        "WINEPREFIX": str(prefix),
        "WINEPATH": windows_path(RUNTIMES),
        "WINEDEBUG": "-all",
        # With the first three, Wine offers to download .NET and a browser, and changes the user's menus.
        "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe=;pdh=n,b",
        "NODE_OPTIONS": f'--require "{Path(__file__).with_name("no-keep-alive.cjs")}"',
        # Wine 8 has no junctions, so npm must copy a package that it would link.
        "npm_config_install_links": "true",
        "LC_ALL": "C.UTF-8",
    }
    subprocess.run(["wineserver", "--persistent"], env=variables, check=True)
    try:
        subprocess.run(["wine", "winecfg", "-v", "win10"], env=variables, check=True)
        for name in ("bcryptprimitives", "pdh"):
            library = prefix / f"drive_c/windows/system32/{name}.dll"
            subprocess.run(["x86_64-w64-mingw32-gcc", "-shared", "-o", library, Path(__file__).with_name(f"{name}.c")], check=True)
        yield variables
    finally:
        # This ends the processes of this prefix, and no others.
        subprocess.run(["wineserver", "--kill"], env=variables, check=True)
        shutil.rmtree(prefix)


@pytest.fixture
def terminal(wine_variables, tmp_path):
    folder = tmp_path / "Zoë's files"
    folder.mkdir()
    yield Terminal(folder, wine_variables)
    # Installed packages take hundreds of megabytes. Wine may be deleting the temporary files of a killed server.
    shutil.rmtree(folder, ignore_errors=True)
