"""Calls one public method after another and prints a JSON line for each: what was called and how it ended."""

import json
import sys
import time


class Walk:
    """The outcome of a call is "ok", the name of Kafka's error, or the exception."""

    def __init__(self, outcome_of):
        """outcome_of(exception) gives the name of Kafka's error, or None if the exception has none."""
        self._outcome_of = outcome_of
        self._walked = set()

    def call(self, method, action, case=""):
        """Calls `action`, which uses `method` ("Class.name"); returns its result, or None if it failed."""
        self._walked.add(method)
        started = time.monotonic()
        result, outcome, text = None, "ok", ""
        try:
            result = action()
        except Exception as failure:  # Whatever a client raises is the answer that its user sees.
            outcome, text = self._outcome_of(failure) or type(failure).__name__, str(failure)
        self._print(method, case, outcome, text, started)
        return result

    async def acall(self, method, action, case=""):
        """As `call`, of an action that returns an awaitable."""
        self._walked.add(method)
        started = time.monotonic()
        result, outcome, text = None, "ok", ""
        try:
            result = await action()
        except Exception as failure:
            outcome, text = self._outcome_of(failure) or type(failure).__name__, str(failure)
        self._print(method, case, outcome, text, started)
        return result

    def finish(self, *classes):
        """Prints a line for each public method of the classes that was not called."""
        for owner in classes:
            for name in dir(owner):
                method = f"{owner.__name__}.{name}"
                if not name.startswith("_") and callable(getattr(owner, name)) and method not in self._walked:
                    self._print(method, "", "not walked", "", time.monotonic())

    def _print(self, method, case, outcome, text, started):
        milliseconds = round(1000 * (time.monotonic() - started))
        line = {"method": method, "case": case, "outcome": outcome, "text": text, "ms": milliseconds}
        print(json.dumps(line), flush=True)


def expect(condition, message):
    if not condition:
        raise AssertionError(message)


def equal(actual, wanted):
    expect(actual == wanted, f"{actual!r} instead of {wanted!r}")


def until(condition, message, seconds=80):
    """Waits until the condition gives something true, and returns it."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        result = condition()
        if result:
            return result
        time.sleep(0.05)
    raise AssertionError(f"{message} within {seconds} s")


BOOTSTRAP = sys.argv[1]
# The brokers of the cluster.
NODES = int(sys.argv[2])
