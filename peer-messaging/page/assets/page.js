// Start of the page, its events, and the list of conversations.

import { installActions, showRoot } from './actions.js';
import { askForPassword, remember } from './bookmark.js';
import * as composer from './composer.js';
import {
  closeDialog, coalesce, insist, markTabStop, report, toPart, wordTimes,
} from './display.js';
import * as timeline from './history.js';
import * as journal from './journal.js';
import { installKeys } from './keys.js';
import * as pairing from './pairing.js';
import { patchById } from './patch.js';
import * as pieces from './pieces.js';
import { notify, showOffer } from './preferences.js';
import * as push from './push.js';
import { $, $$, call, connect, isRemote, isTouched, pause, proxyTexts } from './session.js';

const ANNOUNCEMENTS = 10;
const ANNOUNCEMENT_MS = 5000;

let epoch;
let starting;
/** Everything on which the displayed list depends. */
let listed;
let isOpen = false;
let isWiped = false;

/** Loads the page anew, which also drops all that it has shown. */
async function reload() {
  // Over a network, the old page would stay in sight until the new one has come.
  if (isRemote) $('#root').hidden = true;
  await Promise.allSettled([journal.settled(), pairing.changing]);
  timeline.keepLastSign();
  location.reload();
}

function showUnread({ unread, text }) {
  document.title = unread ? `(${unread}) Telegraph` : 'Telegraph';
  $('#unread')?.replaceChildren(unread ? text : '');
}

const refreshList = coalesce(async () => {
  const html = await pieces.fetchChanged('list', { whom: timeline.open.whom });
  const state = `${new Date().toDateString()} ${timeline.open.whom} ${html}`;
  if (state === listed) return;
  listed = state;
  const parts = toPart(html);
  // A long list takes a while, and keys come first.
  await pause(0);
  const entries = $$('.entry', parts);
  const find = (whom) => entries.find((it) => whom && it.dataset.whom === whom);
  const current = find(timeline.open.whom);
  current?.setAttribute('aria-current', 'true');
  markTabStop(entries, find(document.activeElement.dataset.whom) ?? current ?? entries[0]);
  showUnread({ unread: Number($('#list', parts).dataset.unread) });
  patchById(parts);
});

/** Fetches the parts again, except those that the digests of an event show to be current. */
function refresh({ digests } = {}) {
  if (!isOpen) return;
  wordTimes(document, '[data-format=ago]');
  const isCurrent = pieces.isCurrent('conversation', digests);
  const conversation = isCurrent ? timeline.retry() : timeline.refresh();
  const list = () => pieces.isCurrent('list', digests) || refreshList();
  // The list comes last: it shows the drafts, and the open conversation is more urgent.
  Promise.all([composer.flush(), conversation]).finally(list).catch(report);
}

function announce(arrival) {
  const isHere = isOpen && arrival.whom === timeline.open.whom;
  if (!arrival.muted) notify(arrival, isHere && timeline.isAttended());
  if (!isOpen || (arrival.muted && !isHere)) return;
  const line = document.createElement('p');
  line.textContent = isHere ? arrival.text : arrival.name;
  // Everything behind an open dialog is silent.
  const log = $('dialog[open] [role=log]') ?? $('#announcements');
  log.append(line);
  // The text must not outlast a message that is deleted or disappears.
  setTimeout(() => line.remove(), ANNOUNCEMENT_MS);
  for (const old of $$('p', log).slice(0, -ANNOUNCEMENTS)) old.remove();
}

/** Locks without the program. */
function wipe() {
  isOpen = false;
  isWiped = true;
  document.title = 'Telegraph';
  $('#root').replaceChildren();
  journal.settled().then(journal.close);
  composer.close();
  pieces.forgetAll();
  if (!isRemote) return;
  pairing.forgetCredential();
  call('lock', {}).then(reload, () => {});
}

/** Keeps the program from locking during input, and locks by itself while that does not run. */
function watchInput() {
  let [last, reported] = [Date.now(), 0];
  const lockIfDue = () => {
    const limit = Number($('[data-lock-after]')?.dataset.lockAfter);
    const isAlone = isRemote || document.body.matches('.stale');
    if (limit && Date.now() - last >= limit && isAlone) wipe();
  };
  addEventListener('unattended', wipe);
  document.addEventListener('visibilitychange', lockIfDue);
  const record = () => {
    lockIfDue();
    last = Date.now();
    if (last - reported < 1000 || !$('#app, #code')) return;
    reported = last;
    call('input', {}).catch(() => {});
  };
  for (const type of ['keydown', 'click', 'input', 'wheel', 'touchstart']) {
    addEventListener(type, record);
  }
  setInterval(() => ($('form[aria-busy]') ? record() : lockIfDue()), 1000);
}

async function followLink() {
  const at = /^#m(\d+)$/.exec(location.hash)?.[1];
  if (!at) return false;
  history.replaceState(null, '', '/');
  closeDialog();
  return timeline.show({ at }).then(() => true, report);
}

async function start() {
  await insist(showRoot);
  pairing.showNotice();
  if (!$('#app')) return;
  showOffer();
  push.resume().catch(report);
  if (!isRemote) remember().catch(report);
  const records = await journal.open($('#app').dataset.key);
  $('#app').removeAttribute('data-key');
  composer.install(records);
  timeline.install();
  installKeys();
  addEventListener('hashchange', followLink);
  addEventListener('changed', refresh);
  addEventListener('opened', () => journal.put('last', timeline.open.whom));
  addEventListener('closed', () => journal.put('last'));
  setInterval(() => wordTimes(document, '[data-format=countdown]'), 1000);
  isOpen = true;
  call('focus', {}).catch(report);
  // An open conversation sends read receipts, and in one column it hides the others' news.
  const startsAtList = isTouched() || !$('#app > main').checkVisibility();
  if (!await followLink() && !startsAtList) {
    const newest = () => refreshList().then(() => $('#list .entry')?.dataset.whom);
    const whom = records.get('last') ?? await newest();
    if (whom && !timeline.open.whom) await timeline.show({ whom }).catch(report);
  }
  refresh();
}

function onEvent(event) {
  if (event.arrival) announce(event.arrival);
  else if ('unread' in event) starting.then(() => showUnread(event));
  else if ('status' in event) starting.then(() => $('#status')?.replaceChildren(event.status));
  else if (!('epoch' in event)) refresh(event);
  else if (epoch === undefined) starting = start().catch(report);
  else if (epoch !== event.epoch) reload();
  else if (isWiped) call('lock', {}).catch(reload);
  epoch ??= event.epoch;
}

async function connectRemotely() {
  addEventListener('hashchange', () => pairing.hasLink() && reload());
  fetch('/proxy-texts').then(async (it) => Object.assign(proxyTexts, await it.json())).catch(() => {});
  const hadLink = pairing.hasLink();
  if (hadLink && await pairing.openLink()) return;
  // People keep their used link as the way to the page, so the stored pairing comes next.
  await connect(onEvent, reload);
  if ($('#needs-link')?.checkVisibility()) await pairing.showPairing(hadLink);
}

installActions();
watchInput();
addEventListener('outdated', reload);
if (isRemote) connectRemotely().catch(report);
else connect(onEvent, reload).then(askForPassword);
