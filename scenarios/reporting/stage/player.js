// Plays the run while its stage is in the window.

const WHOLE_S = 45; // how long the whole run takes at first
const LEAP_MAX_S = 0.2; // after a longer gap between two frames, the playback continues where it was
const WEEKDAYS = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

function storyClock(now) {
  const minutes = Math.floor((run.clock + now) / 60), hours = Math.floor(minutes / 60);
  const two = (number) => String(number).padStart(2, "0");
  const day = WEEKDAYS[(run.weekday + Math.floor(hours / 24)) % 7];
  return `${day} ${two(hours % 24)}:${two(minutes % 60)}`;
}

class Player {
  constructor() {
    const stage = byId("stage"), redraw = () => this.draw();
    stage.classList.add("live");
    this.now = 0;
    this.town = new Town(redraw);
    this.purchase = new FollowedPurchase(redraw);
    this.tangle = new GrowingTangle();

    const usual = Math.max(1, Number((run.ends / WHOLE_S).toPrecision(1)));
    for (const speed of [0.1, 0.5, 1, 2, 4].map((factor) => +(factor * usual).toFixed(1))) {
      byId("speed").append(new Option(`${speed}×`, speed, false, speed === usual));
    }
    byId("seek").max = run.ends;
    byId("seek").oninput = (event) => {
      this.now = Number(event.target.value);
      this.nameButton();
      redraw();
    };
    addEventListener("keydown", (event) => {
      const hasOwnUse = event.target.closest("button, select, summary, a");
      if (event.key !== " " || !this.isSeen || hasOwnUse) return;
      event.preventDefault(); // It would scroll.
      this.play(!this.isPlaying);
    });
    byId("play").onclick = () => this.play(!this.isPlaying);
    byId("more").onclick = () => scrollBy(0, stage.getBoundingClientRect().bottom);
    new IntersectionObserver((changes) => {
      this.isSeen = changes.at(-1).intersectionRatio >= 0.3;
    }, { threshold: 0.3 }).observe(stage);

    redraw();
    this.play(!matchMedia("(prefers-reduced-motion: reduce)").matches);
  }

  play(isOn) {
    if (isOn && this.now >= run.ends) this.now = 0;
    this.isPlaying = isOn;
    this.nameButton();
    cancelAnimationFrame(this.frame);
    if (isOn) this.awaitFrame(performance.now());
  }

  nameButton() {
    byId("play").textContent = this.isPlaying ? "Pause" : this.now >= run.ends ? "Again" : "Play";
  }

  awaitFrame(beforeMs) {
    this.frame = requestAnimationFrame((atMs) => {
      if (this.isSeen) {
        const passed = clamp((atMs - beforeMs) / 1000, 0, LEAP_MAX_S) * byId("speed").value;
        this.now = Math.min(run.ends, this.now + passed);
        this.draw();
      }
      if (this.now < run.ends) this.awaitFrame(atMs); else this.play(false);
    });
  }

  draw() {
    const { now, purchase } = this;
    purchase.draw(now);
    this.tangle.draw(now, purchase.sale);
    this.town.draw(now, purchase.sale);

    const paid = run.sales.filter((sale) => sale.paid && sale.ends <= now);
    byId("done").textContent = paid.length;
    byId("paid").textContent = paid.reduce((sum, sale) => sum + sale.paid, 0).toFixed(2);
    byId("time").textContent = storyClock(now);
    byId("seek").value = now;
    byId("seek").setAttribute("aria-valuetext", storyClock(now));
  }
}

new Player();
