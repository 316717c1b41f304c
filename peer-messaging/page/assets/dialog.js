// The one dialog of the page. It stands in the middle or, as a popup, at what it is about.

import { closeDialog, fetchPart, signal } from './display.js';
import { showPreferences } from './preferences.js';
import { $, $$ } from './session.js';

const GAP = 6;

/** Rectangle at which a popup stands. */
let anchor;

export async function showDialog(name, parameters, at = anchor) {
  openDialog(name, await fetchPart(`dialog/${name}`, parameters), at);
}

export function openDialog(name, content, at) {
  const dialog = $('dialog');
  dialog.close();
  dialog.replaceChildren(content);
  dialog.dataset.name = name;
  anchor = at;
  showPreferences();
  dialog.showModal();
  signal('covered');
  place();
}

/** Puts a popup below its anchor, or else above it, and always within the window. */
function place() {
  const dialog = $('dialog');
  if (!$('dialog .popup')) return dialog?.style.removeProperty('inset');
  const { offsetWidth: width, offsetHeight: height } = dialog;
  const within = (start, room) => Math.max(GAP, Math.min(start, room - GAP));
  const fitsBelow = anchor.bottom + height + 2 * GAP <= innerHeight;
  const top = fitsBelow ? anchor.bottom + GAP : anchor.top - height - GAP;
  const left = within(anchor.left, innerWidth - width);
  dialog.style.inset = `${within(top, innerHeight - height)}px auto auto ${left}px`;
}

/** Closes a dialog without a form to lose at a click beside it. */
function dismiss(event) {
  if (!event.target.matches?.('dialog:has(.popup, #large)')) return;
  const { left, right, top, bottom } = event.target.getBoundingClientRect();
  if (event.x >= left && event.x <= right && event.y >= top && event.y <= bottom) return;
  event.preventDefault();
  closeDialog();
}

/** Returns `data-body` with the fields of a form. */
export function bodyOf(control) {
  const body = JSON.parse(control.dataset.body ?? '{}');
  for (const field of $$('[name]:not([type=radio]:not(:checked))', control)) {
    body[field.name] = field.type === 'checkbox' ? field.checked : field.value;
  }
  return body;
}

addEventListener('resize', place);
addEventListener('click', dismiss);
addEventListener('contextmenu', dismiss);
// The first click of two may have brought a button that deletes under the pointer.
addEventListener('click', (event) => {
  if (event.detail < 2 || !event.target.matches(':is(#erasure, [data-name=delete]) button')) return;
  event.preventDefault();
  event.stopImmediatePropagation();
}, true);
addEventListener('toggle', ({ target }) => {
  if (target.matches('dialog details[open]')) target.scrollIntoView({ block: 'nearest' });
}, true);
