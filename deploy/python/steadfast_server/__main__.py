"""The commands `steadfast-server` and `python -m steadfast_server`."""

import os
import sys

from steadfast_server import binary_path


def main() -> None:
    """On Unix, replaces this process with the server, so that signals and the exit code need no go-between."""
    try:
        if sys.platform == "win32":
            from steadfast_server import _windows

            sys.exit(_windows.run([binary_path(), *sys.argv[1:]]))
        os.execv(binary_path(), ["steadfast", *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"steadfast-server: {error}")


if __name__ == "__main__":
    main()
