// One purchase in four steps.

const HOLD = 1, DELIVER = 2, SETTLE = 3, OVER = 4; // the present step, or how many are done
const STAYS_SHARE = 0.07; // for which part of the run a purchase is still shown after its end

class FollowedPurchase {
  constructor(redraw) {
    byId("next").onclick = () => {
      this.picked = this.choice[(this.choice.indexOf(this.sale) + 1) % this.choice.length];
      redraw();
    };
  }

  // Stays with a purchase to its end; then takes the newest of the most instructive kind,
  // if possible one that is already on the Tangle.
  choose(now) {
    const begun = run.sales.filter((sale) => sale.begins <= now).reverse();
    const current = begun.filter((sale) => now < sale.ends + STAYS_SHARE * run.ends);
    current.sort((one, other) => one.rank - other.rank || (one.held > now) - (other.held > now));
    this.choice = current.length ? current : begun.slice(0, 1);
    if (this.choice.includes(this.picked)) return this.picked;
    const stays = this.choice.includes(this.sale) && this.sale.rank === this.choice[0].rank;
    return stays ? this.sale : this.choice[0];
  }

  draw(now) {
    const sale = this.sale = this.choose(now);
    const phase = sale && (now >= sale.ends ? 2 : now >= sale.held ? 1 : 0);
    const reading = sale?.readings[latest(sale.readings, now)];
    const voucher = sale?.vouchers[latest(sale.vouchers, now)];
    const shown = [sale, phase, reading, voucher];
    if (this.shown?.every((part, index) => part === shown[index])) return;
    this.shown = shown;

    byId("parties").replaceChildren(...sale
      ? [html("mark", {}, sale.buyer), " pays ", html("b", {}, sale.seller), ` for ${sale.goods}`]
      : [run.sales.length ? "None has begun yet." : "Nobody buys anything."]);
    const present = [HOLD, DELIVER, OVER][phase];
    byId("steps").replaceChildren(...(sale?.words[phase] ?? []).map((words, index) => {
      let state = index < present ? "done" : index === present ? "present" : "coming";
      if (sale.failed && present === OVER) {
        const isReached = [true, sale.entries.length, reading][index];
        state = index === SETTLE ? "failed" : isReached ? "done" : "coming";
      }
      return this.step(run.steps[words], state, index === DELIVER ? { reading, voucher } : {});
    }));
  }

  step([name, text, brief, entered], state, { reading, voucher }) {
    const sign = { done: "✓", present: "►", coming: "○", failed: "✗" }[state];
    const title = html("h3", {}, `${sign} ${name}`);
    if (reading) {
      const [, percent, quantity] = reading;
      title.append(html("progress", { max: 100, value: percent }), html("small", {}, quantity));
    }
    if (voucher) {
      const [, amount, parts] = voucher;
      brief = `signed for ${amount.toFixed(2)}${run.currency}`;
      text = `It has ${brief}, in ${parts} small part${parts > 1 ? "s" : ""}.`;
    }
    const marked = (words) => {
      const at = entered ? words.indexOf(entered) : -1;
      if (at < 0) return [words];
      return [words.slice(0, at), html("mark", {}, entered), words.slice(at + entered.length)];
    };
    return html("li", { class: "frame " + state }, title,
      html("p", { class: "roomy" }, ...marked(text)), html("p", { class: "brief" }, ...marked(brief)));
  }
}
