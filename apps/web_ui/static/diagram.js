// The space-time diagram. Each step gets one column: a write takes a millisecond and an election timeout 500, so a linear
// time axis would show nothing but vertical lines. Pauses are folded into bands that name their length.
import { periods } from "./facts.js";
import { cross, duration, gutter, html, isNarrow, lowerBound, narrow, shortened, widthOf } from "./markup.js";
import { moments } from "./moments.js";
import { children, hue, nodeOf, nodesWith, present, frames, roleOf, usersRoles } from "./recording.js";

const column = 30,
  pauseWidth = 36,
  pauseUs = 5000,
  childRows = 2,
  childHeight = 17,
  laterArrows = 60;
const lanesOf = (role) => nodesWith(role).map((node) => `${role} ${node}`);
const groupsOf = () => [
  { title: "Clients", lanes: ["clients"] },
  ...usersRoles.map((role) => ({ title: role, hint: "your own role", lanes: lanesOf(role) })),
  { title: "Replicas", hint: "run the commands", lanes: lanesOf("replica") },
  { title: "Leaders", hint: "put them in order", lanes: lanesOf("leader") },
  {
    title: isNarrow ? "Scouts," : "Scouts, commanders",
    hint: "live for one task",
    secondLine: isNarrow && "commanders",
    lanes: Array.from({ length: childRows }, (_, row) => `row${row}`),
  },
  { title: "Acceptors", hint: "vote and remember", lanes: lanesOf("acceptor") },
  { title: "Chosen slots", lanes: ["chosen"] },
];
const [topMargin, bottomMargin, groupGap] = [46, 34, 0.55];
const weightOf = (lane) => (lane.startsWith("row") ? 1.5 : 1); // Scouts and commanders are bars, not lines.
const laneCount = () => groupsOf().reduce((sum, group) => sum + group.lanes.length + groupGap, 0) - groupGap;
const labels = { "io completed": "sync", "command replies": "reply", "query replies": "reply" };

const isTight = () => laneCount() > 18;

export const minHeight = () => topMargin + bottomMargin + laneCount() * (isTight() ? 9.5 : 13);

let layout,
  scroll = 0;

/** Gives each visible frame a column, each hidden one a place between two columns, and each scout and commander a row. */
function arrange(visible) {
  const xs = new Float64Array(frames.length),
    pauses = [],
    rows = new Map(),
    rowEnds = Array(childRows).fill(-Infinity);
  let x = 0,
    next = 0;
  for (const frame of frames) {
    const previous = visible[next - 1];
    if (previous && frame.t - previous.t > pauseUs && pauses.at(-1)?.after !== previous) {
      pauses.push({ x: x + column / 2, after: previous, waited: (visible[next] ?? frame).t - previous.t });
      x += pauseWidth;
    }
    if (frame === visible[next]) {
      x += column;
      next++;
    }
    xs[frame.index] = frame === visible[next - 1] ? x : x + column / 2;
  }
  const actors = new Set(visible.flatMap(({ sender, to }) => [sender, to]));
  for (const child of children.values()) {
    if (child.housekeeping && !actors.has(child.name)) continue;
    const free = rowEnds.findIndex((end) => end + 26 < xs[child.start]);
    const row = free >= 0 ? free : rowEnds.indexOf(Math.min(...rowEnds));
    rowEnds[row] = xs[child.end] ?? x;
    rows.set(child.name, row);
  }
  return { visible, xs, pauses, rows, end: x + column };
}

function lanePositions(height) {
  const spacing = (height - topMargin - bottomMargin) / laneCount(),
    ys = new Map();
  let y = topMargin;
  for (const group of groupsOf()) {
    for (const lane of group.lanes) {
      ys.set(lane, Math.round(y) + 0.5);
      y += spacing * weightOf(lane);
    }
    y += groupGap * spacing;
  }
  return ys;
}

function messageName({ kind, lost, forged, countsTwice }) {
  if (countsTwice) return `${kind} again`;
  if (lost) return `${kind} lost`;
  if (forged) return `${kind} forged`;
  return Object.hasOwn(labels, kind) ? labels[kind] : kind;
}

/** Returns the badge on the arrow of a p1b that reports votes. */
function votesBadge(slots, x, y) {
  const [slot] = slots;
  const label = slots.length > 1 || slot > 99 ? "votes" : `slot ${slot}`;
  return html`<g class="cell" transform="translate(${x} ${y})">
    <rect x="-22" y="-8" width="44" height="16" rx="4"/><text>${label}</text></g>`;
}

function chosenCell(slot, x, y, isCurrent) {
  const label = slot < 1000 ? slot : `…${String(slot).slice(-2)}`;
  return html`<g class="cell chosen ${isCurrent && "current"}">
    <rect x="${x - 13}" y="${y - 9}" width="26" height="18" rx="4"/><text x="${x}" y="${y}">${label}</text></g>`;
}

function arrow(frame, from, to, label, style) {
  const reach = frame.lost ? 0.96 : 1,
    angle = Math.atan2(to.y - from.y, to.x - from.x),
    isDown = to.y > from.y;
  const x = from.x + (to.x - from.x) * reach,
    y = from.y + (to.y - from.y) * reach;
  const pastHead = isDown ? 9 : -9,
    labelY = y + (to.isChild ? 10 : pastHead);
  const head = html`<path class="head" d="M-1 0l-7 -3v6z" transform="translate(${x} ${y}) rotate(${(angle * 180) / Math.PI})"/>`;
  return html`<g class="message ${style}" data-step="${frame.index}">
    <line x1="${from.x}" y1="${from.y}" x2="${x - 5 * Math.cos(angle)}" y2="${y - 5 * Math.sin(angle)}"/>
    ${frame.lost ? cross(x, y) : head}
    ${!children.has(frame.sender) && html`<circle cx="${from.x}" cy="${from.y}" r="1.8"/>`}
    ${label && html`<text class="${!to.isChild && "end"} halo" x="${x + 2}" y="${labelY}">${label}</text>`}
    ${frame.kind === "p1b" && frame.slots && votesBadge(frame.slots, (from.x + x) / 2, (from.y + y) / 2)}</g>`;
}

/**
 * Removes each label that the picture's edge cuts, or that touches a more important or a later one.
 * Call this after drawing, because only the browser knows the sizes of the labels.
 */
export function removeCoveredLabels(container) {
  const { left, right } = container.getBoundingClientRect(),
    kept = [];
  const rankOf = (label) => [".current", ".cell", ".child", ".major", "svg"].findIndex((selector) => label.closest(selector));
  const labels = [...container.querySelectorAll("svg svg text")].map((label) => ({
    label,
    rank: rankOf(label),
    box: label.getBoundingClientRect(),
  }));
  const touch = (a, b) => a.left < b.right + 3 && b.left < a.right + 3 && a.top < b.bottom - 2 && b.top < a.bottom - 2;
  for (const { label, box } of labels.reverse().sort((a, b) => a.rank - b.rank))
    if (box.left < left + gutter + 8 || box.right > right || kept.some((other) => touch(box, other)))
      (label.closest(".cell") ?? label).remove();
    else kept.push(box);
}

export function diagram(visible, selected, width, height) {
  if (layout?.visible !== visible) layout = arrange(visible);
  const { xs, pauses, rows } = layout,
    ys = lanePositions(height),
    room = width - gutter,
    step = present().index,
    now = xs[step];
  // The picture moves only when the present step nears an edge, so that the eye can follow a step.
  if (now < scroll + 2 * column || now > scroll + room - 2 * column) scroll = Math.max(0, now - 0.6 * room);
  const xOf = (frame) => xs[frame?.index] ?? layout.end;
  const yOf = (actor) => ys.get(rows.has(actor) ? `row${rows.get(actor)}` : actor) ?? ys.get("clients");
  const inView = (from, to = from) => to > scroll - 60 && from < scroll + room + 60;
  const clipped = (x) => Math.min(Math.max(x, scroll - 20), scroll + room + 20);
  const near = visible.slice(
    lowerBound(visible, (x) => xOf(x) >= scroll + column),
    lowerBound(visible, (x) => xOf(x) > scroll + room) + laterArrows,
  );
  const nearChildren = [...children.values()].filter(
    ({ name, start, end }) => rows.has(name) && inView(xs[start], xs[end] ?? layout.end),
  );
  // A selected slot hides the others. Otherwise, slots that overlap the present one step back a little.
  const focus = roleOf(selected) === "slot" && Number(nodeOf(selected)),
    current = present().slots;
  const dim = (slots) => {
    if (!focus) return current && slots && !slots.some((slot) => current.includes(slot)) && "aside";
    if (!slots) return "aside";
    return !slots.includes(focus) && "dim";
  };
  const [top, chosenY] = [30, ys.get("chosen")],
    bottom = chosenY + 13;

  const period = ({ node, role, state, ballot, from, to }) => {
    const [x1, x2] = [clipped(xOf(from)), clipped(xOf(to))];
    if (state === "up" || x1 === x2) return "";
    if (role !== "node") {
      const y = yOf(`${role} ${node}`);
      return html`<line class="lane ${state} ${hue(ballot)}" x1="${x1}" x2="${x2}" y1="${y}" y2="${y}"/>`;
    }
    return [...ys]
      .filter(([lane]) => nodeOf(lane) === node)
      .map(
        ([, y]) => html`<rect x="${x1}" y="${y - 4.5}" width="${x2 - x1}" height="9" fill="var(--page)"/>
      <rect class="down" x="${x1}" y="${y - 4.5}" width="${x2 - x1}" height="9"/>${state === "down" && cross(xOf(from), y)}`,
      );
  };

  const message = (frame, i) => {
    const { kind, index, sender } = frame,
      isCurrent = index === step;
    const emphasis = html`${frame.layer && "minor"} ${isCurrent && "current"} ${dim(frame.slots)}`;
    const isFalse = frame.forged || frame.violation || frame.countsTwice;
    const style = html`${isFalse ? "fault" : hue(frame.ballot)} ${frame.lost && "lost"} ${emphasis}`;
    const to = { x: xOf(frame), y: yOf(frame.to), isChild: rows.has(frame.to) && !frame.lost };
    const from = { x: frame.cause ? xOf(frame.cause) : to.x - 0.6 * column, y: yOf(sender) };
    const previous = near[i - 1];
    const repeats = previous?.kind === kind && (previous.to === frame.to || kind === "decision") && !isCurrent;
    const label = !repeats && index <= step && messageName(frame);
    if (!inView(from.x, to.x) || !(frame.to || ["chosen", "client sends", "client receives"].includes(kind))) return "";
    if (kind === "chosen") {
      const voterYs = frame.voters.map((node) => yOf(`acceptor ${node}`));
      const [slot] = frame.slots;
      return html`<g class="message ${style}" data-step="${index}">
        <line x1="${to.x}" x2="${to.x}" y1="${Math.min(...voterYs)}" y2="${chosenY}"/>
        ${voterYs.map((y) => html`<circle cx="${to.x}" cy="${y}" r="3.6"/>`)}${chosenCell(slot, to.x, chosenY, isCurrent)}</g>`;
    }
    if (from.y === to.y || kind === "tick" || !(sender || ["request", "read"].includes(kind)))
      return html`<g class="message ${style}" data-step="${index}"><circle cx="${to.x}" cy="${to.y}" r="${to.isChild ? 2 : 3}"/>
        ${kind === "io completed" && html`<text class="middle halo" x="${to.x}" y="${to.y + 9}">${label}</text>`}</g>`;
    const towards = (Math.sign(to.y - from.y) * childHeight) / 2;
    if (rows.has(sender)) from.y += towards;
    if (rows.has(frame.to)) to.y -= towards;
    return arrow(frame, from, to, label, style);
  };

  // Arrows pass over the bodies of scouts and commanders, but under their names.
  const child =
    (part) =>
    ({ name, role, node, ballot, slot, start, end }) => {
      const [x1, x2, y] = [clipped(xs[start]), clipped(xs[end] ?? layout.end), yOf(name)],
        pad = x2 - x1 < 3 * column ? 16 : 11;
      const body = html`<line x1="${x1}" x2="${x1}" y1="${yOf(`leader ${node}`)}" y2="${y}"/>
        <rect x="${x1 - pad}" y="${y - childHeight / 2}"
          width="${x2 - x1 + 2 * pad}" height="${childHeight}" rx="${childHeight / 2}"/>`;
      const caption = x2 > scroll + 60 && html`<text class="middle" x="${(x1 + x2) / 2}" y="${y}">${role} ${slot}</text>`;
      const isFutureName = part === "name" && start > step;
      const emphasis = html`${name === selected && "selected"} ${slot && dim([slot])} ${isFutureName && "dim"}`;
      return html`<g class="child ${hue(ballot)} ${emphasis}" data-select="${name}">${part === "body" ? body : caption}</g>`;
    };

  const nearMoments = moments.filter(({ frame }) => inView(xOf(frame)));
  const flag = ({ frame, label, style }) => {
    const x = xOf(frame),
      half = widthOf(label) / 2,
      start = style ? x - half : x - 12; // A command's steps follow its flag.
    const middle =
      x > scroll && x < scroll + room ? Math.min(Math.max(start, scroll + 18), scroll + room - 2 * half - 24) + half : x;
    return html`<g class="${style} ${style && "major"} ${frame.index > step && "aside"}" data-step="${frame.index}">
      <text class="hue middle" x="${middle}" y="17">${label}</text><line class="flag" x1="${x}" x2="${x}" y1="26" y2="34"/></g>`;
  };

  const laneName = (lane) => html`<text class="middle lane-name ${lane === selected && "strong"}"
    x="${gutter - 10}" y="${ys.get(lane)}" data-select="${lane}">${narrow(nodeOf(lane))}</text>`;
  const gutterOf = ({ title, hint, secondLine, lanes }) => {
    const [firstLane] = lanes,
      y = ys.get(firstLane);
    return html`<text class="name" y="${y}">${usersRoles.includes(title) ? shortened(title, gutter - 28) : title}</text>
      ${secondLine && html`<text class="name" y="${y + 15}">${secondLine}</text>`}
      ${lanes.length > 1 && !isNarrow && html`<text y="${y + 15}">${hint}</text>`}${lanes.filter(nodeOf).map(laneName)}`;
  };
  const laneLines = [...ys]
    .filter(([lane]) => !/^(row\d|chosen)$/.test(lane))
    .map(([, y]) => html`<line class="lane" x1="${scroll}" x2="${scroll + room}" y1="${y}" y2="${y}"/>`);

  const nearPauses = pauses.filter(({ x }) => x > scroll && inView(x));
  const pauseBand = ({ x, waited }) => html`
    <rect class="pause-band" x="${x}" y="${top}" width="${pauseWidth}" height="${bottom - top}"/>
    ${x < now && html`<text class="middle" x="${x + pauseWidth / 2}" y="${bottom + 9}">+${duration(waited)}</text>`}`;
  const isRightAfterPause = nearPauses.some(({ x }) => x < now && now - x < 70);

  return html`<svg class="${isTight() && "tight"}" width="${width}" height="${height}" role="img" aria-label="Space-time diagram">
    ${groupsOf().map(gutterOf)}
    <svg x="${gutter}" width="${room}" height="${height}" viewBox="0 0 ${room} ${height}"><g transform="translate(${-scroll})">
      ${nearPauses.map(pauseBand)}
      <rect class="now" x="${now - column / 2}" y="${top}" width="${column}" height="${bottom - top}" rx="5"/>
      ${laneLines}
      ${periods.filter((x) => x.role !== "node").map(period)}${periods.filter((x) => x.role === "node").map(period)}
      ${nearChildren.map(child("body"))}${near.map((frame, i) => frame.index > step && message(frame, i))}
      <rect class="veil" x="${now + column / 2}" width="${room}" height="${height}"/>
      ${near.map((frame, i) => frame.index <= step && message(frame, i))}${nearChildren.map(child("name"))}
      ${nearMoments.map(flag)}
      ${!isRightAfterPause && html`<text class="strong middle" x="${now}" y="${bottom + 9}">now</text>`}
    </g>
    <rect class="edge" width="18" height="${height}"/>
    <rect class="edge" x="${-room}" width="36" height="${height}" transform="scale(-1 1)"/>
    </svg></svg>`;
}
