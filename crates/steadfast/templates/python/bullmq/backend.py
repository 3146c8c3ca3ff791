import os

import steadfast_bullmq


def use_steadfast() -> None:
    """Call this before the first queue or worker is made."""
    steadfast_bullmq.register(
        os.environ.get("STEADFAST_URL"),
        namespace=os.environ.get("TEMPORAL_NAMESPACE") or os.environ.get("STEADFAST_JOBS_NAMESPACE") or os.environ.get("STEADFAST_NAMESPACE"),
        api_key=os.environ.get("TEMPORAL_API_KEY") or os.environ.get("STEADFAST_API_KEY"),
    )
