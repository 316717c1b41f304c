// Pairing and unlocking of a remote browser (`src/remote/unlocking.rs`), and new passwords.

import { bodyOf, openDialog } from './dialog.js';
import { closeDialog, insist, say, signal } from './display.js';
import { parse } from './patch.js';
import * as push from './push.js';
import { $, call, check, foreignAnswer, isRemote } from './session.js';

/** Change of the password that is under way. A reload of the page must await its answer. */
export let changing;

const storedKey = () => JSON.parse(localStorage.secrets ?? '{}').credential?.split('.')[0];

function store(key, credential = '') {
  localStorage.secrets = JSON.stringify({ credential: `${key}.${credential}`, proof: 'remote' });
}

/** Locks this browser even if the program cannot be reached. */
export const forgetCredential = () => store(storedKey());

export const hasLink = () => location.hash.startsWith('#pair=');

const dropLink = () => history.replaceState(null, '', '/');

const tokenOf = (link) => /pair=([0-9a-f]{32})/.exec(link.replace(/\s/g, '').toLowerCase())?.[1];

/** Returns the program's answer to a token or a key, or nothing if that is not valid. */
async function present(secret, path, body) {
  const response = await fetch(`/api/${path}`, {
    headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' },
    ...body && { method: 'POST', body: JSON.stringify(body) },
  }).catch(() => null);
  if (!response?.headers.has('telegraph-proof')) throw foreignAnswer(response?.status);
  return response.status === 401 ? null : check(response);
}

function showForm(form, link = '') {
  $('#root').replaceChildren(form);
  $('#pair').link.value = link;
  $('#pair-link')?.toggleAttribute('hidden', Boolean(link));
  $('#pair')[link ? 'password' : 'link'].focus();
}

/** Returns the form that belongs to a link, if that is valid. */
async function formOf(link) {
  const response = await present(tokenOf(link), 'link');
  return response && parse(await response.text());
}

/** Shows the form of the link that has opened the page. Returns whether the link is valid. */
export async function openLink() {
  const link = location.href;
  const form = await insist(() => formOf(link).catch((error) => {
    if (error.message) $('#disconnected').textContent = error.message;
    $('#disconnected').hidden = false;
    throw error;
  }));
  $('#disconnected').hidden = true;
  // A valid link stays in the address until it is used, so that it outlasts a reload.
  if (form) showForm(form, link);
  else dropLink();
  return Boolean(form);
}

/** Asks a browser that is not paired for a link and the password. */
export async function showPairing(hadLink) {
  push.forget().catch(() => {});
  showForm(parse(await (await check(await fetch('/pairing'))).text()));
  if (hadLink) say($('#pair').dataset.refused, { isError: true });
}

async function tryPassword(form, secret) {
  const { username, password } = bodyOf(form);
  const response = await present(secret, 'unlock', { username, password });
  if (!response) {
    $('#pair-link')?.removeAttribute('hidden');
    throw new Error(form.dataset.refused);
  }
  const { key, credential } = await response.json();
  store(key ?? secret, credential);
  dropLink();
  signal('outdated');
}

export const unlock = (form) => tryPassword(form, storedKey());

export async function pair(form) {
  const link = form.link.value;
  // A pasted link may be one that creates the account, which asks for more.
  const own = form.link.checkVisibility() && await formOf(link);
  return own && $('[name=username]', own) ? showForm(own, link) : tryPassword(form, tokenOf(link));
}

export async function pairAnother(form) {
  const response = await call('pair-browser', bodyOf(form));
  openDialog('link', parse(await response.text()));
}

/** Shows the answer to a change of the password. That has locked a remote page. */
function showChange(notice) {
  if (isRemote) {
    sessionStorage.notice = notice;
    return signal('outdated');
  }
  closeDialog();
  say(notice);
}

export function changePassword(form) {
  const answer = call('password', bodyOf(form)).then((response) => response.text());
  changing = answer.then(showChange).catch((error) => {
    if (error.code === 'error-key-shared') {
      $('#key-shared', form).hidden = false;
      form.code.focus();
    }
    // If the change has taken effect all the same, the page locks without a further answer.
    const isUnsure = !error.code || error.code === 'error-password-unsure';
    if (isUnsure) sessionStorage.notice = form.dataset.unsure;
    throw error;
  });
  return changing;
}

/** Shows what the page had to say before it was loaded anew. */
export function showNotice() {
  if (sessionStorage.notice) say(sessionStorage.notice);
  delete sessionStorage.notice;
}
