// The Tangle's newest entries in two lanes, each with lines to its real parents.

const ENTRY_GAP = 82; // the least distance between two entries, in pixels
const LANE_MARGIN = 42; // the space for two lines of text outside a lane
const LABEL_LETTERS = 24, LABEL_WIDTH = 2 * ENTRY_GAP - 10;
const LANES_HEIGHT = 116, ZOOM_OF_LABELS_MAX = 1.6; // A higher frame enlarges the picture, for a room.

// The wallets are funded before the run. Only the last two of those are shown, as the first parents.
const OPENING = Math.max(0, latest(run.entries, 0) - 1);

const shortened = (text, letters) =>
  text.length > letters ? text.slice(0, Math.max(1, letters - 1)) + "…" : text;

class GrowingTangle {
  draw(now, followed) {
    const box = byId("tangle").getBoundingClientRect();
    const zoom = clamp(box.height / LANES_HEIGHT, 1, ZOOM_OF_LABELS_MAX);
    const width = box.width / zoom, height = box.height / zoom;
    const room = Math.max(1, Math.floor(width / ENTRY_GAP) - 1), gap = width / (room + 1);
    const last = latest(run.entries, now), first = Math.max(OPENING, last + 1 - room);
    const shown = Array.from({ length: last + 1 - first }, (_, place) => first + place);
    const ours = (followed?.entries ?? []).filter((index) => index <= last);
    if (ours.at(-1) < first) shown[0] = ours.at(-1); // The followed entry stays in the picture.
    const isConfirmed = (index) => now >= (run.entries[index][1] ?? Infinity);

    const state = JSON.stringify([width, height, shown, ours, shown.map(isConfirmed)]);
    if (state === this.state) return;
    this.state = state;
    byId("tangle").setAttribute("viewBox", `0 0 ${width} ${height}`);

    const lane = (index) => index % 2 ? height - LANE_MARGIN : LANE_MARGIN;
    const spots = new Map(shown.map((index, at) => [index, [gap * (at + 1), lane(first + at)]]));
    const lines = [], entries = [];
    for (const [index, [x, y]] of spots) {
      const [, , parents, who, deed, below] = run.entries[index];
      const look = ours.includes(index) ? "ours" : "";
      for (const parent of parents) {
        const [toX, toY] = spots.get(parent) ?? [Math.min(0, gap * (parent - first + 1)), lane(parent)];
        const bendY = x - toX > 2.5 * gap ? height / 2 : (y + toY) / 2; // around entries between
        const d = `M${x} ${y}Q${(x + toX) / 2} ${bendY} ${toX} ${toY}`;
        lines.push(svg("path", { d, class: look + (spots.has(parent) ? "" : " far") }));
      }
      const top = y === LANE_MARGIN ? y - 28 : y + 23;
      const name = svg("tspan", {}, shortened(who, LABEL_LETTERS - 1 - deed.length));
      entries.push(svg("g", { class: look },
        svg("title", {}, `${who} ${deed} ${below}`),
        svg("rect", { x: x - ENTRY_GAP + 2, y: top - 13, width: 2 * ENTRY_GAP - 4, height: 31, rx: 5 }),
        svg("circle", { cx: x, cy: y, r: 7, class: isConfirmed(index) ? "confirmed" : "" }),
        svg("text", { x, y: top }, name, " " + deed),
        svg("text", { x, y: top + 14, class: "quiet" }, shortened(below, LABEL_LETTERS))));
    }
    byId("tangle").replaceChildren(...lines, ...entries);
    for (const text of byId("tangle").querySelectorAll("text")) {
      if (text.getComputedTextLength() > LABEL_WIDTH) {
        withAttributes(text, { textLength: LABEL_WIDTH, lengthAdjust: "spacingAndGlyphs" });
      }
    }
  }
}
