"""Writes cpp/electionlab/api/protocols.h from the options that the built-in protocols declare."""

from __future__ import annotations

from pathlib import Path

from electionlab.protocols import PROTOCOLS

TARGET = Path(__file__).resolve().parents[2] / "cpp/electionlab/api/protocols.h"
TYPES = {
    "ms": "Duration",
    "range_ms": "Delay",
    "timeout_ms": "Delay",
    "timeouts_ms": "Value::List",
    "integer": "std::int64_t",
    "number": "double",
    "boolean": "bool",
    "choice": "std::string",
    "list": "Value::List",
    "mutations": "Value::List",
    "seed": "Value",
    "quorum": "Value",
}
HEAD = """\
// The built-in protocols, with one setter for each option. docs/protocols/ explains the options.
// Written by dev/generate/cpp_protocols.py; do not edit.
#pragma once

#include "electionlab/api/protocol_choice.h"

// clang-format off
#define EL_SETTER(name, unit, Type) \\
    auto& name(const Type& to) { set(#name unit, to); return *this; }

namespace electionlab::api {
"""


def text() -> str:
    lines = [HEAD]
    for name, protocol in PROTOCOLS.items():
        title = protocol.__name__
        lines.append(f"struct {title} : ProtocolChoice {{")
        lines.append(f'    explicit {title}(NodeId nodes) : ProtocolChoice("{name}", nodes) {{}}')
        for option in protocol.about["options"]:
            kind = TYPES[option["type"]]
            # Plain numbers keep the unit in their name.
            is_time = kind in ("Duration", "DurationRange", "Delay")
            setter = option["name"].removesuffix("_ms" if is_time else "")
            lines.append(f'    EL_SETTER({setter}, "{option["name"][len(setter) :]}", {kind})')
        lines.append("};")
    return "\n".join([*lines, "", "}  // namespace electionlab::api", "", "#undef EL_SETTER", ""])


if __name__ == "__main__":
    TARGET.write_text(text(), encoding="utf-8")
