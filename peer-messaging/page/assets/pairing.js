// Pairing and unlocking of a remote browser (`src/remote/unlocking.rs`).

import { signal } from './display.js';
import { parse } from './patch.js';
import { $, check } from './session.js';

const storedKey = () => JSON.parse(localStorage.secrets ?? '{}').credential?.split('.')[0];

function store(key, credential = '') {
  localStorage.secrets = JSON.stringify({ credential: `${key}.${credential}`, proof: 'remote' });
}

/** Locks this browser even if the program cannot be reached. */
export const forgetCredential = () => store(storedKey());

export const hasLink = () => location.hash.startsWith('#pair=');

/** Asks for the password, and for the link unless that has opened the page. */
export async function showPairing() {
  const link = hasLink() ? location.href : '';
  const response = await check(await fetch('/pairing'));
  $('#root').replaceChildren(parse(await response.text()));
  history.replaceState(null, '', '/');
  $('#pair').link.value = link;
  $('#pair-link').hidden = Boolean(link);
  $('#pair')[link ? 'password' : 'link'].focus();
}

async function tryPassword(form, secret) {
  const response = await fetch('/api/unlock', {
    method: 'POST',
    headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' },
    body: JSON.stringify({ password: form.password.value }),
  }).catch(() => null);
  if (!response?.headers.has('telegraph-proof')) throw new Error($('#disconnected').textContent);
  if (response.status === 401) {
    $('#pair-link')?.removeAttribute('hidden');
    throw new Error(form.dataset.refused);
  }
  const { key, credential } = await (await check(response)).json();
  store(key ?? secret, credential);
  signal('outdated');
}

export const unlock = (form) => tryPassword(form, storedKey());

export function pair(form) {
  const pasted = form.link.value.replace(/\s/g, '').toLowerCase();
  return tryPassword(form, /pair=([0-9a-f]{32})/.exec(pasted)?.[1]);
}
