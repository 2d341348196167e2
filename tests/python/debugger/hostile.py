"""Text that must never run as HTML or JavaScript, and a protocol that puts it everywhere."""

from __future__ import annotations

from typing import Any

import electionlab as el

HOSTILE = [
    "</script><script>alert(1)</script>",
    "<img src=x onerror=alert(1)>",
    "javascript:alert(1)",
    "a\u2028b\u2029c\nd",
    "\"><svg/onload=alert(1)>'",
    "]]><!--",
    "&lt;b&gt; $& `${1}`",
]


class Talker(el.UserProtocol):
    """Uses the given text in its names and messages."""

    def __init__(self, text: str) -> None:
        self.word = text if text.isprintable() else "odd"  # names must be printable
        self.messages = (self.word,)
        self.timers = (self.word,)
        super().__init__(nodes=2)
        self.text = text

    def view(self, ctx: el.protocols.NodeContext) -> tuple[str, int, int]:
        return ("follower", 0, 0)

    def memory(self, node: int) -> dict[str, Any]:
        return {self.text: self.text}

    def on_start(self, ctx: el.protocols.NodeContext) -> None:
        ctx.broadcast(self.word, **{self.text: self.text})
        ctx.set_timer(self.word, 5)
        ctx.note(self.text)

    def on_message(
        self, ctx: el.protocols.NodeContext, sender: int, message: el.protocols.Message
    ) -> None:
        ctx.note(self.text)
