// Updates a page in place, so that it keeps its focus, its open sections and what was typed. It
// also sends the forms, so that a tap without a connection gets a message on the page.
// Without this script, the same pages reload themselves, and the estimate has a button.
"use strict";

// How long an update may take before the page says that it is old.
const ANSWER_MS = 8000;

// The same for a tap, for which the kiosk may have to wait for a site or a bank.
const TAP_ANSWER_MS = 30000;

// The second half of a double tap would hit whatever the next page has in that place.
const DOUBLE_TAP_MS = 600;

// A tap right after a button's sum has risen was meant for the former sum.
const READING_MS = 1500;

// The number of letters and digits in a prepaid card's code.
const CODE_LENGTH = 12;

const PAY_BUTTON = "button[data-sum=pays]";

const main = document.querySelector("main");
const unsent = note(document.body.dataset.unsent, { id: "unsent", className: "check wrong" });
let ignoresTapsUntil = document.getElementById("status") ? performance.now() + DOUBLE_TAP_MS : 0;
let timer;
let latestRequest = 0;
let isSending = false;
// The form whose choices and card the page's estimate is for.
let estimatedForm = null;
// A form that may have arrived. It keeps its seal, so that another tap cannot pay a second time.
let unansweredForm = null;

function note(text, properties) {
  return Object.assign(document.createElement("p"), { textContent: text, ...properties });
}

async function fetchPage(address, { body, headers, withinMs = ANSWER_MS } = {}) {
  const aborter = new AbortController();
  const timeout = setTimeout(() => aborter.abort(), withinMs);
  try {
    const method = body ? "POST" : "GET";
    const response = await fetch(address, { method, body, headers, signal: aborter.signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    // Without a state, it is a proxy's error page.
    const isOwn = page.querySelector("main[data-state]") || response.headers.has("Refresh");
    return isOwn ? { response, page } : null;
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
  if (node.matches("button, option")) names.push("value");
  const field = node.matches("label") ? node.querySelector("[name]")?.name : "";
  return [node.nodeName, field, ...names.map((name) => node.getAttribute(name))].join();
}

function morph(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old === unansweredForm) return;
  if (old.matches(PAY_BUTTON) && Number(fresh.dataset.amount) > Number(old.dataset.amount)) {
    ignoresTapsUntil = performance.now() + READING_MS;
  }
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }

  // Moving a node would take its focus, so the others are removed and inserted around it. The same
  // goes for a form, which would lose what was typed.
  const wanted = [...fresh.childNodes].filter(isContent);
  const kinds = wanted.map(kindOf);
  const children = [...old.childNodes];
  const kept = children.find((each) => each.contains(document.activeElement))
    ?? children.find((each) => each.querySelector?.("input:not([type]), select"));
  const keptAt = kept ? indexFor(kept, children, kinds) : -1;
  let next = old.firstChild;
  wanted.forEach((child, index) => {
    let match = index === keptAt ? kept : next;
    while (match && (kindOf(match) !== kinds[index] || (match === kept && index < keptAt))) {
      match = match === kept && index < keptAt ? null : match.nextSibling;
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

// Returns the new position of a node: the second of its kind stays the second.
function indexFor(node, siblings, kinds) {
  const kind = kindOf(node);
  const rank = siblings.filter((each) => kindOf(each) === kind).indexOf(node);
  const indexes = [...kinds.keys()].filter((index) => kinds[index] === kind);
  return indexes[rank] ?? indexes.at(-1) ?? -1;
}

function isContent(node) {
  return node.nodeName !== "NOSCRIPT";
}

function removeUntil(node, end) {
  while (node !== end) {
    const next = node.nextSibling;
    if (node !== unsent) node.remove();
    node = next;
  }
}

function focusOn(target) {
  target.tabIndex = -1;
  target.focus();
}

function copyFrom(page) {
  morph(main, page.querySelector("main"));
  morph(document.querySelector("footer nav"), page.querySelector("footer nav"));
  document.title = page.title;
}

function showPage(page) {
  const hadFocus = main.contains(document.activeElement);
  const isNewState = main.dataset.state !== page.querySelector("main").dataset.state;
  if (isNewState) {
    unsent.remove();
    unansweredForm = null;
  }
  copyFrom(page);

  // A page without a live region announces its new state by focusing its heading.
  const status = document.getElementById("status");
  const hasLostFocus = hadFocus && !main.contains(document.activeElement);
  if (hasLostFocus || (!status && isNewState)) focusOn(status ?? main.querySelector("h1"));
}

function schedule() {
  clearTimeout(timer);
  if (main.dataset.refresh) timer = setTimeout(update, main.dataset.refresh * 1000);
}

function update() {
  if (main.dataset.refresh && !document.hidden) load();
}

async function load() {
  if (isSending) return;
  const number = ++latestRequest;
  const form = estimatedForm?.isConnected ? estimatedForm : null;
  const body = form && fieldsOf(form);
  body?.set("estimate", "");
  const answer = await fetchPage(location.href, { body, headers: { "Kiosk-Update": "1" } });
  if (number !== latestRequest) return;

  if (!answer) {
    const age = document.getElementById("age-status");
    if (age && !age.firstChild) age.append(note(age.dataset.age, { className: "check" }));
    form?.querySelector(".estimate")?.replaceChildren();
  } else if (answer.response.redirected || answer.response.headers.has("Refresh")) {
    location.replace(answer.response.url);
  } else {
    showPage(answer.page);
  }
  schedule();
}

function fieldsOf(form, button) {
  const fields = new URLSearchParams(new FormData(form));
  if (button?.name) fields.append(button.name, button.value);
  return fields;
}

async function send(form, button) {
  latestRequest++;
  isSending = true;
  unsent.remove();
  form.setAttribute("aria-busy", "true");
  const address = new URL(form.getAttribute("action") ?? "", location.href);
  const answer = await fetchPage(address, { body: fieldsOf(form, button), withinMs: TAP_ANSWER_MS });

  const onward = answer && nextAddress(answer.response);
  if (onward) {
    location.assign(onward);
    return;
  }
  form.removeAttribute("aria-busy");
  isSending = false;
  unansweredForm = !answer && form.querySelector(PAY_BUTTON) ? form : null;
  if (answer) {
    showAnswer(answer);
  } else {
    form.prepend(unsent);
    focusOn(unsent);
  }
  schedule();
}

// Returns the other page to which the answer to a form leads, if any.
function nextAddress(response) {
  if (response.redirected && response.url !== location.href) return response.url;
  return response.headers.get("Refresh")?.split("url=").slice(1).join("url=");
}

function showAnswer({ response, page }) {
  if (response.redirected && document.getElementById("status")) {
    showPage(page);
    ignoresTapsUntil = performance.now() + DOUBLE_TAP_MS;
    main.querySelector("[autofocus]")?.focus();
    return;
  }
  // Back and reload then load a page, and do not send the form again.
  if (response.url !== location.href) history.pushState(null, "", response.url);
  main.replaceChildren();
  copyFrom(page);
  focusOn(main.querySelector("[autofocus]") ?? main.querySelector("h1"));
}

function showEstimate(form) {
  estimatedForm = form;
  load();
}

document.addEventListener("change", (event) => {
  if (event.target.closest(".ready")) showEstimate(event.target.form);
});
document.addEventListener("input", ({ target }) => {
  if (target.name !== "code" || !target.form.hasAttribute("data-estimates")) return;
  if (target.value.replace(/[^a-z0-9]/gi, "").length === CODE_LENGTH) showEstimate(target.form);
});
document.addEventListener("click", (event) => {
  if (event.isTrusted && performance.now() < ignoresTapsUntil) event.preventDefault();
  // Another vehicle class is shown in place, so that a typed code stays.
  const choice = event.target.closest(".choices a");
  if (choice && !event.defaultPrevented) {
    event.preventDefault();
    history.replaceState(null, "", choice.href);
    load();
  }
});
document.addEventListener("submit", (event) => {
  if (event.target.method !== "post") return;
  event.preventDefault();
  if (!isSending) send(event.target, event.submitter);
});
for (const [target, name] of [[document, "visibilitychange"], [window, "online"]]) {
  // A refusal stays until its timer ends, so that the visitor can look for another card.
  target.addEventListener(name, () => {
    if (document.getElementById("notice") && !document.hidden) schedule();
    else update();
  });
}
window.addEventListener("popstate", () => location.reload());
window.addEventListener("pageshow", (event) => {
  if (event.persisted) location.reload();
  // After Back, a browser restores the choices of a form, but not their estimate.
  for (const choice of document.querySelectorAll(".ready [name=ready_by]")) {
    if (choice.value) showEstimate(choice.form);
  }
});
schedule();
