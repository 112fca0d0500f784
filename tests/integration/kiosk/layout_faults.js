// Returns what is wrong with the layout of the page, with all its sections open.
function layoutFaults(width) {
  const faults = [];
  const name = (element) => `${element.localName} "${element.textContent.trim().slice(0, 40)}"`;
  for (const each of document.querySelectorAll("details")) each.open = true;
  if (document.documentElement.scrollWidth > width) faults.push("the page scrolls sideways");

  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const range = document.createRange();
  while (texts.nextNode()) {
    const text = texts.currentNode;
    const parent = text.parentElement;
    if (parent.closest("select, noscript, svg")) continue;
    const box = (parent.closest(".panel") ?? document.body).getBoundingClientRect();
    range.selectNodeContents(text);
    const { left, right, width: length } = range.getBoundingClientRect();
    if (length && (left < box.left || right > box.right)) faults.push(`${name(parent)} sticks out`);

    for (const number of text.data.matchAll(/(€\s)?\d[\d.,:]*\d(\s€)?/g)) {
      range.setStart(text, number.index);
      range.setEnd(text, number.index + number[0].length);
      const lines = new Set([...range.getClientRects()].map((each) => each.top));
      if (lines.size > 1) faults.push(`${number[0]} breaks in ${name(parent)}`);
    }
  }

  const pen = document.createElement("canvas").getContext("2d");
  for (const field of document.querySelectorAll("select, input:not([type])")) {
    const style = getComputedStyle(field);
    pen.font = `${style.fontSize} ${style.fontFamily}`;
    const choices = [...(field.options ?? [{ text: "0000-0000" }])];
    const needed = Math.max(...choices.map((each) => pen.measureText(each.text).width));
    const room = field.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight);
    if (room < needed) faults.push(`the field ${field.name} has ${room} of ${needed} px`);
  }
  return faults;
}
