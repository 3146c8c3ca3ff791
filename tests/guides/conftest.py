import sys
from pathlib import Path

import pytest

# The guides build on the projects of `steadfast init`, and so do their tests.
sys.path.append(str(Path(__file__).resolve().parents[1] / "start"))
pytest.register_assert_rewrite("reader")
