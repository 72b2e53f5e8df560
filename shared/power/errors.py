"""The two ways in which a scenario fails, and waiting with a limit."""

import time
from collections.abc import Callable

# Only a hang should reach it, however slow the emulator is.
TIMEOUT_SECONDS = 300


class Fault(Exception):
    """The product has lost something, or did not recover."""


class RigError(Exception):
    """The rig has failed, so the run says nothing about the product."""


def wait_until(what: str, condition: Callable[[], object], error: type[Exception] = Fault) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise error(f"timed out waiting until {what}")
        time.sleep(0.1)
