// Updates a page in place, so that it keeps its focus, its open sections and what was typed.
// Without this script, the same pages reload themselves, and the estimate has a button.
"use strict";

// How long an update may take before the page says that it is old.
const ANSWER_MS = 8000;

// The second half of a double tap would hit whatever the next page has in that place.
const DOUBLE_TAP_MS = 600;

const loadedAt = performance.now();
const main = document.querySelector("main");
let timer;
let latestUpdate = 0;
let latestEstimate = 0;
let isLeaving = false;

async function fetchPage(address) {
  const aborter = new AbortController();
  const timeout = setTimeout(() => aborter.abort(), ANSWER_MS);
  try {
    const response = await fetch(address, { signal: aborter.signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // Without a state, it is a proxy's error page.
    return page.querySelector("main[data-state]") ? { response, page } : null;
  } catch {
    return null;
  } finally {
    clearTimeout(timeout);
  }
}

// Nodes of the same kind are updated instead of replaced. A button never becomes another button.
function kindOf(node) {
  if (node.nodeType !== Node.ELEMENT_NODE) return node.nodeName;
  const names = ["id", "name", "action", "href"];
  if (node.matches("button")) names.push("value");
  return [node.nodeName, ...names.map((name) => node.getAttribute(name))].join();
}

function morph(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }

  // Moving a node would take its focus, so the others are removed and inserted around it.
  const wanted = [...fresh.childNodes].filter(isContent);
  const kinds = wanted.map(kindOf);
  const focused = [...old.childNodes].find((each) => each.contains(document.activeElement));
  const focusedAt = focused ? kinds.indexOf(kindOf(focused)) : -1;
  let next = old.firstChild;
  wanted.forEach((child, index) => {
    let match = index === focusedAt ? focused : next;
    while (match && kindOf(match) !== kinds[index]) {
      match = match === focused && index < focusedAt ? null : match.nextSibling;
    }
    if (!match) {
      old.insertBefore(document.importNode(child, true), next);
      return;
    }
    removeUntil(next, match);
    morph(match, child);
    next = match.nextSibling;
  });
  removeUntil(next, null);
}

function isContent(node) {
  return node.nodeName !== "NOSCRIPT";
}

function removeUntil(node, end) {
  while (node !== end) {
    const next = node.nextSibling;
    node.remove();
    node = next;
  }
}

function showPage(page) {
  const hadFocus = main.contains(document.activeElement);
  const state = main.dataset.state;
  morph(main, page.querySelector("main"));
  document.title = page.title;

  // A page without a live region announces its new state by focusing its heading.
  const status = document.getElementById("status");
  const hasLostFocus = hadFocus && !main.contains(document.activeElement);
  if (hasLostFocus || (!status && state !== main.dataset.state)) {
    const target = status ?? main.querySelector("h1");
    target.tabIndex = -1;
    target.focus();
  }
}

function schedule() {
  clearTimeout(timer);
  if (main.dataset.refresh) timer = setTimeout(update, main.dataset.refresh * 1000);
}

async function update() {
  if (!main.dataset.refresh || document.hidden) return;
  const number = ++latestUpdate;
  const answer = await fetchPage(location.href);
  if (number !== latestUpdate) return;

  if (!answer) {
    document.getElementById("age")?.removeAttribute("hidden");
  } else if (!answer.response.redirected && !answer.response.headers.has("Refresh")) {
    showPage(answer.page);
  } else if (!isLeaving) {
    location.replace(answer.response.url);
  }
  schedule();
}

async function showEstimate(form) {
  const estimate = form.querySelector(".estimate");
  const address = new URL(location.href);
  for (const name of ["ready_by", "kwh"]) address.searchParams.set(name, form.elements[name].value);
  const number = ++latestEstimate;
  const answer = await fetchPage(address);
  if (number !== latestEstimate) return;

  const fresh = answer?.page.querySelector(".estimate");
  if (fresh) morph(estimate, fresh);
  else estimate.replaceChildren();
}

document.addEventListener("change", (event) => {
  if (event.target.closest(".ready")) showEstimate(event.target.form);
});
document.addEventListener("click", (event) => {
  const isEarly = event.isTrusted && performance.now() < loadedAt + DOUBLE_TAP_MS;
  if (isEarly && document.getElementById("status")) event.preventDefault();
});
document.addEventListener("submit", () => { isLeaving = true; });
document.addEventListener("visibilitychange", update);
window.addEventListener("pageshow", (event) => {
  isLeaving = false;
  if (event.persisted) location.reload();
  // After Back, a browser restores the choices of a form, but not their estimate.
  for (const choice of document.querySelectorAll(".ready [name=ready_by]")) {
    if (choice.value) showEstimate(choice.form);
  }
});
// A refusal is the answer to a form. Back and reload then load the page, and do not send the form.
history.replaceState(null, "", location.href);
schedule();
