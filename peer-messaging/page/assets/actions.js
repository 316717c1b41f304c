// Effects of buttons and forms. `data-post` names a route, which gets `data-body` with the fields
// of the form. `data-do` names one of the actions below, or else a dialog.

import * as composer from './composer.js';
import { closeDialog, coalesce, fetchPart, report, say, signal, unmarkField } from './display.js';
import * as timeline from './history.js';
import { newId } from './journal.js';
import { patchById } from './patch.js';
import { showPreferences } from './preferences.js';
import { $, $$, Disconnected, call, upload } from './session.js';

/** Files in the dialog that asks whether to send them: `{id, file}`. */
let chosen = [];
/** Number of the message below which the search shows its hits. */
let hitsBefore;

/** Returns the message that a control belongs to, or else the newest. */
function messageOf(control) {
  const at = control?.closest('[data-at]')?.dataset.at;
  return at ? $(`#m${at}`) : $$('#messages > .message').at(-1);
}

function bodyOf(control) {
  const body = JSON.parse(control.dataset.body ?? '{}');
  for (const field of $$('[name]', control)) {
    body[field.name] = field.type === 'checkbox' ? field.checked : field.value;
  }
  return body;
}

export async function showRoot(way) {
  $('#root').replaceChildren(await fetchPart('root', { way }));
  $('.card > form input:not([readonly])')?.focus();
}

async function showDialog(name, parameters = { whom: timeline.open.whom }) {
  const [dialog, content] = [$('dialog'), await fetchPart(`dialog/${name}`, parameters)];
  dialog.close();
  dialog.replaceChildren(content);
  dialog.dataset.name = name;
  showPreferences();
  dialog.showModal();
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

function uploadFrom(form, path, details, file) {
  const bar = Object.assign($('progress', form), { hidden: false });
  const abort = new AbortController();
  $('dialog').onclose = () => abort.abort();
  return upload(path, details, file, (value) => bar.value = value, abort.signal)
    .finally(() => bar.hidden = true);
}

async function choose(files) {
  if (!files.length || !timeline.open.canWrite || $('dialog').open) return;
  chosen = [...files].map((file) => ({ id: newId(), file }));
  await showDialog('attach');
  $('#chosen').textContent = chosen.map((it) => it.file.name).join('\n');
  $('dialog .primary').focus();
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
  lock: () => call('lock', {}).catch(() => signal('unattended')),
  open: (button) => go({ whom: button.dataset.whom }),
  jump: ({ dataset: { at, query } }) => go({ at, query }),
  reveal: () => go({ whom: timeline.open.whom, reveal: true }),
  search: () => showDialog('search', {}),
  makeLink: (form) => showDialog('invite', bodyOf(form)),
  searchHere: () => showDialog('search'),
  find: (button) => find(button.dataset.at),
  firstHit: () => find().then(() => $('#hits .entry')?.click()),
  message: (it) => messageOf(it) && showDialog('message', { at: messageOf(it).dataset.at }),
  reply: (it) => messageOf(it) && composer.begin('reply', messageOf(it)),
  edit: (it) => messageOf(it) && composer.begin('edit', messageOf(it)),
  send: composer.send,
  forget: composer.forget,
  resend: (button) => composer.setError(button.closest('li').id),
  takeBack: (button) => composer.takeBack(button.closest('li').id),
  discard: (button) => composer.discard(button.closest('li').id),
  attach: () => Object.assign($('#files'), { value: '' }).click(),
  save: async (it) => download(await call(`file/${messageOf(it).dataset.at}`), it.dataset.name),
  back() {
    $('#app').classList.remove('chatting');
    ($('[aria-current]') ?? $('nav button')).focus();
  },
  end() {
    timeline.followEnd();
    $('#text').focus();
    return timeline.refresh();
  },
  async copy(button) {
    await navigator.clipboard.writeText(button.dataset.text);
    say($('#toast')?.dataset.copied ?? '✓');
  },
  async sendFiles(form) {
    for (const files = chosen; files.length && form.checkVisibility(); files.shift()) {
      const { id, file } = files[0];
      const details = { ...bodyOf(form), id, name: file.name, size_bytes: file.size };
      await uploadFrom(form, 'file', details, file);
    }
    if (!form.checkVisibility()) return;
    closeDialog();
    await actions.end();
  },
  async export(form) {
    const response = await call('export', bodyOf(form));
    await download(response, 'telegraph.age');
    form.reset();
    say(decodeURIComponent(response.headers.get('telegraph-summary').replace(/../g, '%$&')), { form });
  },
  async import(form) {
    const response = await uploadFrom(form, 'import', bodyOf(form), $('input', form).files[0]);
    form.reset();
    say((await response.json()).message, { form });
  },
};

async function post(control) {
  const place = () => `${timeline.open.whom} ${$('#text')?.value}`;
  const before = place();
  const response = await call(control.dataset.post, bodyOf(control));
  const { message, open } = JSON.parse(await response.text() || '{}');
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
    await (name ? actions[name] ?? (() => showDialog(name)) : post)(control);
  } catch (error) {
    const isAway = error instanceof Disconnected;
    if (isAway && $('#disconnected').hidden) return;
    const text = isAway ? $('#disconnected').textContent : error.message;
    say(text, { form: control?.closest('form'), field: error.field, isError: true });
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
  if (target.id === 'files') choose(target.files).catch(report);
  const again = target.form && $('[data-repeats]', target.form);
  const differs = again && again.value !== target.form[again.dataset.repeats].value;
  again?.setCustomValidity(differs ? again.dataset.mismatch : '');
}

function onDrag(event) {
  if (!event.dataTransfer.types.includes('Files') || event.target.type === 'file') return;
  // The browser would open the file.
  event.preventDefault();
  $('#conversation')?.classList.toggle('dragging', event.type === 'dragover');
  if (event.type === 'drop') choose(event.dataTransfer.files).catch(report);
}

const findAgain = coalesce(async () => $('#hits .entry') && find(hitsBefore));

/** Keeps a dialog from showing a message that is gone or has changed. */
function updateDialog() {
  const shown = $('dialog[open] [data-excerpt]')?.dataset;
  if (shown && $(`#m${shown.at}`)?.dataset.excerpt !== shown.excerpt) closeDialog();
  findAgain().catch(report);
}

export function installActions() {
  addEventListener('click', (it) => activate(it.target.closest('button:is([data-do],[data-post])')));
  addEventListener('submit', (event) => {
    event.preventDefault();
    activate(event.target);
  });
  addEventListener('input', onInput);
  addEventListener('rendered', updateDialog);
  addEventListener('paste', ({ clipboardData: pasted }) => {
    if (!pasted.getData('text')) choose(pasted.files).catch(report);
  });
  for (const type of ['dragover', 'dragleave', 'drop']) addEventListener(type, onDrag);
  addEventListener('notified', (event) => go({ whom: event.detail }).catch(report));
  addEventListener('cancel', (event) => event.target.open && closeDialog(), true);
}
