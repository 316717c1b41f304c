// Return to the page after a restart of the program, by the password (`src/bookmark.rs`).

import { parse } from './patch.js';
import { $, call, check } from './session.js';

const visit = (password) => fetch('/return', {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: JSON.stringify({ key: localStorage.bookmark, password }),
}).then(check);

export async function remember() {
  localStorage.bookmark = await (await call('bookmark', {})).text();
}

/** Replaces the advice to get a link, if the program knows this browser. */
export async function askForPassword() {
  if (!localStorage.bookmark || $('#needs-link').hidden) return;
  const form = await visit().then((it) => it.text(), () => null);
  if (!form) return;
  $('#needs-link').replaceWith(parse(form));
  $('#return').password.focus();
}

export async function comeBack(form) {
  const { link } = await (await visit(form.password.value)).json();
  location.replace(new URL(link).hash);
}
