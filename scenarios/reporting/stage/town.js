// The map. Only its ground is scaled: labels keep their size, and move aside for each other.

const FEW = 8; // More cars have no names, and more sellers leave each other's marks free.
const ZOOM_MAX = 64;
const STRETCH_MAX = 4; // how far a small town may be distorted to fill its frame
const CAR_SHAPE = "M-11 4v-4l3-1l3-5h9l4 5l3 1v4h-2a3 3 0 0 1-6 0h-6a3 3 0 0 1-6 0z";

// Where a label may be, in this order: sideways in half widths, and downwards in lines.
const AROUND = [[0, -1], [0, 1], [1, -1], [-1, -1], [1, 1], [-1, 1], [0, -2], [0, 2]];
const SIDES = {
  shop: [...AROUND, [1, 0], [-1, 0]].map((side) => side.map((steps) => steps * 1.15)),
  place: [[1, 1.3], [-1, 1.3], [1, -1.3], [-1, -1.3]],
  car: [[1.1, 0], [-1.1, 0], ...AROUND, [1, 2], [-1, 2], [1, -2], [-1, -2]],
};

class Town {
  constructor(redraw) {
    this.map = byId("map");
    const [west, north, east, south] = this.map.dataset.corners.split(" ").map(Number);
    this.middle = [(west + east) / 2, (north + south) / 2];
    this.extent = [Math.max(1, east - west), Math.max(1, south - north)];
    this.centre = this.middle;
    this.zoom = 1;

    const fixed = (kind) => [...this.map.querySelectorAll("." + kind)].map((label) =>
      ({ kind, label, at: label.dataset.at.split(" ").map(Number) }));
    this.places = fixed("place");
    this.shops = fixed("shop").map((shop) => this.withSpot(shop, shop.label.lastChild.textContent));
    for (const shop of this.shops) shop.spot.classList.add("shop", shop.label.classList[2]);
    this.cars = run.cars.map((car) => {
      const label = this.map.appendChild(html("span", { class: "label" }));
      return this.withSpot({ ...car, kind: "car", label }, car.name);
    });
    this.listen(() => { this.layOut(); redraw(); });
  }

  // Adds the mark at a seller's or car's true position, with a line to its label.
  withSpot(thing, name) {
    const stem = svg("line", {});
    const mark = thing.kind === "car"
      ? svg("path", { d: CAR_SHAPE, transform: `scale(${run.cars.length > FEW ? 0.7 : 1.1})` })
      : svg("rect", { x: -6, y: -6, width: 12, height: 12, rx: 2 });
    const spot = byId("spots").appendChild(svg("g", {}, svg("title", {}, name), stem, mark));
    return { ...thing, name, stem, spot };
  }

  listen(update) {
    const zoomBy = (factor, event) => {
      const zoom = clamp(this.zoom * factor, 1, ZOOM_MAX), box = this.map.getBoundingClientRect();
      const pointer = event ? [event.x - box.x, event.y - box.y] : this.size.map((px) => px / 2);
      this.pan(pointer.map((px, axis) => (px - this.size[axis] / 2) * (1 - this.zoom / zoom)));
      this.zoom = zoom;
      update();
    };
    byId("zoom-in").onclick = () => zoomBy(2);
    byId("zoom-out").onclick = () => zoomBy(0.5);
    this.map.ondblclick = (event) => zoomBy(2, event);
    this.map.onwheel = (event) => {
      if (this.zoom === 1 && !event.ctrlKey) return; // The wheel scrolls the page.
      event.preventDefault();
      zoomBy(2 ** (-event.deltaY / 300), event);
    };
    this.map.onpointermove = (event) => {
      if (!event.buttons || !event.isPrimary) return;
      this.pan([-event.movementX, -event.movementY]);
      update();
    };
    new ResizeObserver(update).observe(this.map);
    this.layOut();
  }

  pan(pixels) {
    this.centre = this.centre.map((metres, axis) => metres + pixels[axis] / this.scale[axis]);
  }

  pixels(at) {
    return at.map((m, axis) => (m - this.centre[axis]) * this.scale[axis] + this.size[axis] / 2);
  }

  // Draws what does not move, for the present size and zoom.
  layOut() {
    const isLarge = this.map.classList.contains("large");
    this.size = [this.map.clientWidth || 1, this.map.clientHeight || 1];
    const used = isLarge ? [0.94, 0.94] : [0.84, this.shops.length > FEW ? 0.88 : 0.72];
    const fitting = this.size.map((px, axis) => px * used[axis] / this.extent[axis]);
    const largest = Math.min(...fitting) * (isLarge ? 1 : STRETCH_MAX);
    this.scale = fitting.map((scale) => Math.min(scale, largest) * this.zoom);
    this.centre = this.centre.map((metres, axis) => {
      const reach = this.extent[axis] / 2 * Math.min(1, this.zoom - 1);
      return clamp(metres, this.middle[axis] - reach, this.middle[axis] + reach);
    });

    const seen = this.size.map((px, axis) => px / this.scale[axis]);
    const corner = this.centre.map((metres, axis) => metres - seen[axis] / 2);
    byId("ground").setAttribute("viewBox", [...corner, ...seen].join(" "));
    this.map.classList.toggle("zoomed", this.zoom > 1);

    for (const thing of [...this.shops, ...this.places]) this.measure(thing);
    for (const car of this.cars) car.text = null;
    this.notes = [...this.map.querySelectorAll("small")].map((note) => ({
      x: note.offsetLeft + note.offsetWidth / 2, y: note.offsetTop + note.offsetHeight / 2,
      width: note.offsetWidth, height: note.offsetHeight,
    }));
  }

  measure(thing) {
    thing.size = [thing.label.offsetWidth + 4, thing.label.offsetHeight + 4];
  }

  // Moves a thing to its position, and its label to the first side that is free, if there is one.
  put(thing, taken) {
    const isNamed = thing.isNamed ?? true;
    const [x, y] = this.pixels(thing.at), [mapWidth, mapHeight] = this.size;
    const isInside = x >= 0 && x <= mapWidth && y >= 0 && y <= mapHeight;
    const box = (isNamed && isInside ? SIDES[thing.kind] : []).map(([right, down]) => {
      const [width, height] = thing.size;
      return {
        x: clamp(x + right * (width / 2 + 9), width / 2, mapWidth - width / 2),
        y: y + down * height, width, height,
      };
    }).find((one) => Math.abs(one.y - mapHeight / 2) <= (mapHeight - one.height) / 2
      && taken.every((other) => 2 * Math.abs(one.x - other.x) >= one.width + other.width - 1
        || 2 * Math.abs(one.y - other.y) >= one.height + other.height - 1));

    thing.label.style.visibility = box ? "visible" : "hidden";
    if (box) {
      taken.push(box);
      thing.label.style.transform = `translate(${box.x}px, ${box.y}px) translate(-50%, -50%)`;
    }
    if (thing.spot) {
      thing.spot.setAttribute("transform", `translate(${x} ${y})`);
      withAttributes(thing.stem, { x2: box ? box.x - x : 0, y2: box ? box.y - y : 0 });
    }
  }

  draw(now, followed) {
    const served = new Map(run.sales
      .filter((sale) => sale.readings.length && sale.readings[0][0] <= now && now < sale.ends)
      .map((sale) => [sale.buyer, sale.service]));
    for (const shop of this.shops) {
      shop.isOurs = shop.label.classList.toggle("ours", shop.name === followed?.seller);
    }
    for (const car of this.cars) {
      const isMoving = this.move(car, now);
      car.isOurs = car.name === followed?.buyer;
      this.dress(car, served.get(car.name) ?? (isMoving ? "drives" : "stands"));
    }

    // A label that comes earlier gets the better side. A few sellers never give way.
    const isCrowded = this.shops.length > FEW, taken = [...this.notes];
    const first = [
      ...this.shops.filter((shop) => shop.isOurs || !isCrowded),
      ...this.cars.filter((car) => car.isOurs),
    ];
    for (const thing of first) this.put(thing, taken);
    for (const [x, y] of isCrowded ? this.shops.map((shop) => this.pixels(shop.at)) : []) {
      taken.push({ x, y, width: 30, height: 30 });
    }
    for (const thing of [...this.shops, ...this.places, ...this.cars]) {
      if (!first.includes(thing)) this.put(thing, taken);
    }
  }

  dress(car, state) {
    const look = `car ${state}${car.isOurs ? " ours" : ""}`;
    const text = car.name + ({ charge: " charges", park: " is parked" }[state] ?? "");
    car.isNamed = car.isOurs || this.cars.length <= FEW;
    car.spot.setAttribute("class", look);
    car.label.className = "label " + look;
    if (car.isNamed && text !== car.text) {
      car.text = text;
      car.label.replaceChildren(html("b", {}, text));
      this.measure(car);
    }
  }

  // A car moves evenly from one of its points to the next. Returns whether it is under way.
  move(car, now) {
    const index = latest(car.points, now);
    const [begins, ...from] = car.points[Math.max(0, index)];
    const [ends, ...to] = car.points[index + 1] ?? car.points[index];
    const share = ends > begins ? (now - begins) / (ends - begins) : 0;
    car.at = from.map((metres, axis) => metres + share * (to[axis] - metres));
    return from.some((metres, axis) => metres !== to[axis]);
  }
}
