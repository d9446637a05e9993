"""Reports that a patch or an inspection does not work."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager

log = logging.getLogger("starling")


class Hook:
    """One patch or inspection."""

    def __init__(self, purpose: str, default: str) -> None:
        """purpose completes "starling cannot". default says what happens instead, and what the user can do."""
        self.purpose, self._default = purpose, default
        self.warned = False

    def fail(self, cause: str) -> None:
        """Warn, once in a process."""
        if not self.warned:
            self.warned = True
            log.warning("starling cannot %s (%s): %s", self.purpose, cause, self._default)

    @contextmanager
    def guard(self) -> Iterator[None]:
        """Turn an exception into the warning. The code after the with statement supplies the default."""
        try:
            yield
        except Exception as error:  # noqa: BLE001 (a future version can fail in any way)
            self.fail(f"{type(error).__name__}: {error}")
