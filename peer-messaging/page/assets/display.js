// Means of display that all parts share: local times, results of actions, and updates.

import { parse } from './patch.js';
import { $, $$, Disconnected, call, isRemote, pause } from './session.js';

const TOAST_MS = 6000;
/** Parameters that the program takes as numbers, although attributes hold them as text. */
const NUMBERS = ['at', 'group', 'tone'];

const { lang } = document.documentElement;
const locale = navigator.languages.find((it) => RegExp(`^${lang}-[A-Z]{2}$`).test(it)) ?? lang;
const formatter = (options) => new Intl.DateTimeFormat(locale, options).format;
const relative = new Intl.RelativeTimeFormat(locale, { numeric: 'auto' });
const shortDate = formatter({ month: 'short', day: 'numeric' });
const longDate = formatter({ dateStyle: 'full' });
const midnight = (date) => new Date(date).setHours(0, 0, 0, 0);
const daysUntil = (date) => Math.round((midnight(date) - midnight(Date.now())) / 864e5);

function distance(ms) {
  const units = [['day', 864e5], ['hour', 36e5], ['minute', 6e4]];
  const [unit, size] = units.find((it) => Math.abs(ms) >= it[1]) ?? ['second', 1000];
  return relative.format(Math.round(ms / size), unit);
}

export const formats = {
  clock: formatter({ timeStyle: 'short' }),
  exact: formatter({ dateStyle: 'medium', timeStyle: 'medium' }),
  short: (date) => (daysUntil(date) ? shortDate(date) : formats.clock(date)),
  day: (it) => (Math.abs(daysUntil(it)) > 1 ? longDate(it) : relative.format(daysUntil(it), 'day')),
  ago: (date) => distance(Math.min(date - Date.now(), 0)),
  countdown: (date) => distance(Math.max(date - Date.now(), 0)),
};

/** Returns the time of an element. A sender's clock may lie beyond what a `Date` can hold. */
export const timeOf = (element) => Math.min(Number(element.dataset.ms), Date.UTC(9999));

export function wordTimes(root, selector = 'time') {
  for (const time of $$(selector, root)) {
    time.textContent = formats[time.dataset.format](timeOf(time));
    time.title = formats.exact(timeOf(time));
  }
}

/** Posts the parameters: in a URL, names and search words would reach the log of a proxy. */
export async function fetchHtml(path, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value);
  const typed = given.map(([name, value]) => [name, NUMBERS.includes(name) ? Number(value) : value]);
  return (await call(path, Object.fromEntries(typed))).text().catch(() => {
    throw new Disconnected();
  });
}

/** Repeats work that must not be lost when a remote browser loses its connection. */
export const insist = (work) => work().catch((error) => {
  if (!isRemote || !(error instanceof Disconnected)) throw error;
  return pause(1000).then(() => insist(work));
});

export const fetchPart = (path, parameters) => fetchHtml(path, parameters).then(toPart);

export function toPart(html) {
  const part = parse(html);
  wordTimes(part);
  return part;
}

/** Returns a function that runs `task` after its current run. Calls meanwhile share one run. */
export function coalesce(task) {
  let current = Promise.resolve();
  let next;
  return () => next ??= current.catch(() => {}).then(() => {
    next = undefined;
    return current = task();
  });
}

/** Makes one item of a list, with its controls, the only one that the Tab key reaches. */
export function markTabStop(items, chosen) {
  for (const item of items) {
    for (const it of [item, ...$$('a, button', item)]) it.tabIndex = item === chosen ? 0 : -1;
  }
}

/** Closes the dialog and empties it, so that it keeps no password and no message. */
export function closeDialog() {
  if (!$('dialog').open) return;
  $('dialog').close();
  $('dialog').replaceChildren();
  // Chromium gives the focus back without the caret, and the field would then ignore all keys.
  const focused = document.activeElement;
  focused.blur();
  focused.focus({ preventScroll: true });
}

export const template = (selector) => $(selector, $('#templates').content).cloneNode(true);
export const signal = (name, detail) => dispatchEvent(new CustomEvent(name, { detail }));

let toastTimer;

/** Shows a result where the user is looking. An error stays until the next action. */
export function say(text, { form, field, isError = false } = {}) {
  const place = (form?.checkVisibility() && (markField(form, field) ?? $('.outcome', form)))
    || $('dialog[open] > * > .outcome') || $('#toast') || $('.card > form .outcome')
    || $('#root');
  place.textContent = text;
  place.classList.toggle('bad', isError);
  place.scrollIntoView({ block: 'nearest' });
  clearTimeout(toastTimer);
  if (!isError) toastTimer = setTimeout(() => $('#toast')?.replaceChildren(), TOAST_MS);
}

/** Marks the field of a form as wrong, if it has one of that name. Returns the place below it. */
function markField(form, name) {
  const input = name && $(`label > [name=${name}]`, form);
  if (!input) return null;
  const place = document.createElement('p');
  Object.assign(place, { id: 'mistake', className: 'outcome', role: 'alert' });
  input.parentElement.after(place);
  input.setAttribute('aria-describedby', place.id);
  input.ariaInvalid = 'true';
  return place;
}

export function unmarkField() {
  const input = $('[aria-describedby=mistake]');
  input?.removeAttribute('aria-describedby');
  input?.removeAttribute('aria-invalid');
  $('#mistake')?.remove();
}

/** Shows the error of work in the background, unless the banner explains it already. */
export function report(error) {
  if (error instanceof Disconnected || error.name === 'AbortError') return;
  say(error.message, { isError: true });
}
