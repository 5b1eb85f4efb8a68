"""Draws Mermaid's sequence diagrams as a grid of HTML elements, because Debian 12 has no package of Mermaid.

A line is a `participant`, a message `A->>B` between two declared participants, or a `Note over`.
Each participant has two columns, with its lifeline between them. assets/manual.css draws the lines.
"""

import html
import re


def render(source):
    """Returns the HTML. Raises ValueError for a line that is not supported."""
    kind, *lines = [line.strip() for line in source.splitlines() if line.strip()]
    if kind != "sequenceDiagram":
        raise ValueError(f"the manual cannot draw '{kind}', only 'sequenceDiagram'")
    lifelines, cells = {}, []

    def add(style, rows, columns, text=""):
        cells.append(f'<div class="seq-{style}" style="grid-row: {rows}; grid-column: {columns}">{html.escape(text)}</div>')

    for row, line in enumerate(lines, start=2):
        name = "(%s)" % "|".join(lifelines)
        if match := re.fullmatch(r"participant (\w+)(?: as (.*))?", line):
            column = lifelines[match[1]] = 2 * len(lifelines) + 2
            add("participant", 1, f"{column - 1} / span 2", match[2] or match[1])
            add("lifeline", f"2 / span {len(lines) + 1}", column)
        elif lifelines and (match := re.fullmatch(rf"Note over {name}(?:, ?{name})?: (.*)", line)):
            left, right = sorted([lifelines[match[1]], lifelines[match[2] or match[1]]])
            add("note", row, f"{left - 1} / {right + 1}", match[3])
        elif lifelines and (match := re.fullmatch(rf"{name}->>{name}: (.*)", line)) and match[1] != match[2]:
            sender, receiver = lifelines[match[1]], lifelines[match[2]]
            style = "message " + ("rightward" if sender < receiver else "leftward")
            add(style, row, f"{min(sender, receiver)} / {max(sender, receiver)}", match[3])
        else:
            raise ValueError(f"the manual cannot draw '{line}'; see config/manual/site/diagrams.py")
    return '<div class="seq" style="--columns: %d">\n%s\n</div>\n' % (2 * len(lifelines), "\n".join(cells))
