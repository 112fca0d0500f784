"use strict";
// The run's data (see timeline.py), and what all parts of the stage need.

const byId = (id) => document.getElementById(id);
const run = JSON.parse(byId("run").textContent);
const clamp = (value, low, high) => Math.max(low, Math.min(high, value));

// Returns the index of the last row whose time, its first cell, has come; -1 if there is none.
function latest(rows, now) {
  let low = -1, high = rows.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (rows[middle][0] <= now) low = middle; else high = middle - 1;
  }
  return low;
}

function withAttributes(element, attributes, ...children) {
  for (const name in attributes) element.setAttribute(name, attributes[name]);
  element.append(...children);
  return element;
}

const html = (name, ...rest) => withAttributes(document.createElement(name), ...rest);
const svg = (name, ...rest) =>
  withAttributes(document.createElementNS("http://www.w3.org/2000/svg", name), ...rest);
