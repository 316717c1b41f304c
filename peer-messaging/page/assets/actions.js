// Effects of buttons and forms. `data-post` names a route, which gets `data-body` with the fields
// of the form. `data-do` names one of the actions below, or else a dialog.

import * as attachments from './attachments.js';
import { comeBack } from './bookmark.js';
import * as composer from './composer.js';
import { bodyOf, openDialog, showDialog } from './dialog.js';
import { closeDialog, coalesce, fetchPart, report, say, signal, unmarkField } from './display.js';
import * as emoji from './emoji.js';
import * as timeline from './history.js';
import { changePassword, pair, pairAnother, unlock } from './pairing.js';
import { patchById } from './patch.js';
import { play } from './player.js';
import { answerOffer } from './preferences.js';
import * as push from './push.js';
import { $, $$, Disconnected, call, isRemote, isTouched } from './session.js';

/** Number of the message below which the search shows its hits. */
let hitsBefore;

/** Returns the message that a control belongs to, or else the newest. */
function messageOf(control) {
  const at = control?.closest('[data-at]')?.dataset.at;
  return at ? $(`#m${at}`) : $$('#messages > .message').at(-1);
}

export async function showRoot(way) {
  $('#root').replaceChildren(await fetchPart('root', { way }));
  // A phone's keyboard would push a recovery code out of sight.
  if (isTouched() && $('#code')) return;
  $('.card > form input:not([readonly])')?.focus();
}

const showHere = (name) => showDialog(name, { whom: timeline.open.whom });
const showAbout = (name, control) => showDialog(name, { at: messageOf(control).dataset.at });

function showMenu(row, anchor = $('[data-do=message]', row).getBoundingClientRect()) {
  return showDialog('message', { at: row.dataset.at }, anchor);
}

/** Leaves the browser's own menu to links and selected text, and to a click with Shift. */
function onContextMenu(event) {
  const row = event.target.closest('#messages > .message');
  const isSelected = row && getSelection().toString() && getSelection().containsNode(row, true);
  if (!row || isSelected || event.target.closest('a') || (event.shiftKey && event.button > 0)) return;
  event.preventDefault();
  showMenu(row, event.button > 0 ? new DOMRect(event.x, event.y) : undefined).catch(report);
}

/** Hides the recipients that do not match, and chooses one who alone remains. */
function filterRecipients(query) {
  const fold = (text) => text.normalize('NFD').replace(/\p{M}|@/gu, '').toLowerCase().trim();
  for (const it of $$('#recipients label')) it.hidden = !fold(it.textContent).includes(fold(query));
  const shown = $$('#recipients :not([hidden]) > input');
  for (const it of $$('#recipients input')) it.checked = shown.length === 1 && it === shown[0];
}

function go(destination) {
  closeDialog();
  return timeline.show(destination);
}

async function download(response, name) {
  const href = URL.createObjectURL(await response.blob());
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

async function downloadExport(route, form) {
  const response = await call(route, bodyOf(form));
  await download(response, 'telegraph.age');
  form.reset();
  say(decodeURIComponent(response.headers.get('telegraph-summary').replace(/../g, '%$&')), { form });
}

async function find(at) {
  hitsBefore = at;
  const { value: query, dataset: { whom } } = $('#query');
  const hits = await fetchPart('dialog/hits', { whom, query, at });
  if ($('#query')?.value === query && at === hitsBefore) patchById(hits);
}

const actions = {
  way: (button) => showRoot(button.dataset.way),
  close: closeDialog,
  lock() {
    // On a bad connection, a remote browser must not stay open while it waits for the answer.
    if (isRemote) return signal('unattended');
    return call('lock', {}).catch(() => signal('unattended'));
  },
  open: (button) => go({ whom: button.dataset.whom }),
  jump: ({ dataset: { at, query } }) => go({ at, query }),
  reveal: () => go({ whom: timeline.open.whom, reveal: true }),
  search: () => showDialog('search', {}),
  makeLink: (form) => showDialog('invite', bodyOf(form)),
  searchHere: () => showHere('search'),
  find: (button) => find(button.dataset.at),
  firstHit: () => find().then(() => $('#hits .entry')?.click()),
  message: (it) => messageOf(it) && showMenu(messageOf(it)),
  details: (it) => showAbout('details', it),
  forward: (it) => showAbout('forward', it),
  delete: (it) => showAbout('delete', it),
  emoji: emoji.open,
  emojiGroup: emoji.showGroup,
  firstEmoji: emoji.pickFirst,
  pick: emoji.pick,
  allow: () => answerOffer(true),
  refuse: () => answerOffer(false),
  comeBack,
  pair,
  unlock,
  pairAnother,
  changePassword,
  startPush: push.start,
  stopPush: push.stop,
  play,
  quitNow: () => call('quit', {}).catch(() => {}).then(() => signal('unattended')),
  reply: (it) => messageOf(it) && composer.begin('reply', messageOf(it)),
  edit: (it) => messageOf(it) && composer.begin('edit', messageOf(it)),
  send: composer.send,
  forget: composer.forget,
  resend: (button) => composer.setError(button.closest('li').id),
  takeBack: (button) => composer.takeBack(button.closest('li').id),
  discard: (button) => composer.discard(button.closest('li').id),
  attach: () => Object.assign($('#files'), { value: '' }).click(),
  save: async (it) => download(await call(`file/${messageOf(it).dataset.at}`), it.dataset.name),
  async quit() {
    if ($('#app')) await composer.flush();
    const question = $('#app') && await fetchPart('dialog/quit').catch(() => null);
    return question?.firstChild ? openDialog('quit', question) : actions.quitNow();
  },
  back() {
    if (history.state?.isInside) history.back();
    $('#app').classList.remove('chatting');
    ($('[aria-current]') ?? $('nav button')).focus();
  },
  end() {
    timeline.followEnd();
    $('#text').focus();
    return timeline.refresh();
  },
  async enlarge(button) {
    const src = await timeline.loadPicture($('img', button));
    if (!src) return;
    await showAbout('enlarge', button);
    const large = Object.assign($('#large'), { src });
    if (!isRemote) return;
    // The preview stands in until the whole picture has come.
    const response = await call(`picture/${messageOf(button).dataset.at}`);
    const whole = URL.createObjectURL(await response.blob());
    if (!large.isConnected) return URL.revokeObjectURL(whole);
    large.src = whole;
    $('dialog').addEventListener('close', () => URL.revokeObjectURL(whole), { once: true });
  },
  async erase(form) {
    const { whom } = bodyOf(form);
    await composer.flush();
    await call('request', { command: 'delete-conversation', whom, yes: true });
    closeDialog();
    if (timeline.open.whom === whom) timeline.close();
    composer.erase(whom);
    $('nav button').focus();
    signal('changed');
  },
  async copy(button) {
    await navigator.clipboard.writeText(button.dataset.text);
    if (button.closest('#menu')) closeDialog();
    say($('#toast')?.dataset.copied ?? '✓');
  },
  async sendFiles(form) {
    if (!await attachments.send(form)) return;
    closeDialog();
    await actions.end();
  },
  export: (form) => downloadExport('export', form),
  exportOffline: (form) => downloadExport('export-offline', form),
  async showImport() {
    await showHere('account');
    // A remote browser has no such form.
    $('#import')?.setAttribute('open', '');
    $('#import input')?.focus();
  },
  async import(form) {
    const [file] = $('input', form).files;
    const response = await attachments.uploadFrom(form, 'import', bodyOf(form), file);
    form.reset();
    say((await response.json()).message, { form });
  },
};

async function post(control) {
  const place = () => `${timeline.open.whom} ${$('#text')?.value}`;
  const before = place();
  const response = await call(control.dataset.post, bodyOf(control));
  const { message = control.dataset.done, open, reload } = JSON.parse(await response.text() || '{}');
  if (reload) return signal('outdated');
  if (control.closest('dialog')) closeDialog();
  // A slow lookup must not change the recipient in the middle of a sentence.
  if (open && place() === before) return go({ whom: open });
  if (message) say(message, { isError: Boolean(open) });
  if (!$('#app') || control.dataset.post === 'settings') return;
  await timeline.refresh();
  signal('changed');
  // The control may have gone with its banner.
  if (document.activeElement === document.body) {
    $(timeline.open.canWrite ? '#text' : '#heading h2')?.focus();
  }
}

/** Performs an action, or the post of `control`, and shows its error. */
export async function perform(name, control) {
  for (const old of $$('.outcome, #toast')) old.replaceChildren();
  unmarkField();
  try {
    await (name ? actions[name] ?? (() => showHere(name)) : post)(control);
  } catch (error) {
    const isAway = error instanceof Disconnected;
    if (isAway && !isRemote && $('#disconnected').hidden) return;
    const form = control?.closest('form');
    // A toast would only cover the banner that says the same.
    if (isAway && !$('#disconnected').hidden && !form && !$('dialog[open]')) return;
    const text = error.message || $('#disconnected').textContent;
    say(text, { form, field: error.field, isError: true });
  }
}

async function activate(control) {
  if (!control || control.ariaBusy) return;
  control.ariaBusy = 'true';
  await perform(control.dataset.do, control);
  control.ariaBusy = null;
}

function onInput({ target }) {
  if (target.id === 'query') find().catch(report);
  if (target.id === 'filter') filterRecipients(target.value);
  const again = target.form && $('[data-repeats]', target.form);
  const differs = again && again.value !== target.form[again.dataset.repeats].value;
  again?.setCustomValidity(differs ? again.dataset.mismatch : '');
}

const findAgain = coalesce(async () => $('#hits .entry') && find(hitsBefore));

/** Keeps a dialog from showing a message that is gone or has changed. */
function updateDialog() {
  const shown = $('dialog[open] [data-excerpt]')?.dataset;
  if (shown && $(`#m${shown.at}`)?.dataset.excerpt !== shown.excerpt) closeDialog();
  findAgain().catch(report);
}

/** Gives a phone's own Back an entry in the history to use up, so that it stays on this page. */
function addStepBack() {
  if (isTouched() && !history.state?.isInside) history.pushState({ isInside: true }, '');
}

/** Closes the dialog, or else leads from the conversation to the list. */
function onStepBack({ state }) {
  if (!isTouched() || state || location.hash || !$('#app')) return;
  if (!$('dialog').open) return $('#app').classList.remove('chatting');
  closeDialog();
  if ($('#app.chatting')) history.forward();
}

export function installActions() {
  addEventListener('click', (it) => activate(it.target.closest('button:is([data-do],[data-post])')));
  addEventListener('submit', (event) => {
    event.preventDefault();
    activate(event.target);
  });
  addEventListener('input', onInput);
  addEventListener('rendered', updateDialog);
  addEventListener('contextmenu', onContextMenu);
  attachments.install();
  for (const type of ['opened', 'covered']) addEventListener(type, addStepBack);
  addEventListener('popstate', onStepBack);
  addEventListener('notified', (event) => go({ whom: event.detail }).catch(report));
  addEventListener('cancel', (event) => event.target.open && closeDialog(), true);
}
