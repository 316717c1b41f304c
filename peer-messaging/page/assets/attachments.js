// Files on their way out: chosen, dropped or pasted, then previewed and uploaded.

import { bodyOf, openDialog } from './dialog.js';
import { fetchPart, insist, report } from './display.js';
import * as timeline from './history.js';
import { newId } from './journal.js';
import { $, isRemote, upload } from './session.js';

/** Types that get a preview. SVG is a document, and gets none. */
const PICTURE = /^image\/(avif|gif|jpeg|png|webp)$/;
const VIDEO = /\.(3gp|avi|m4v|mkv|mov|mp4|mts|webm)$/i;

/** Files in the dialog that asks whether to send them: `{id, file, item}`. */
let chosen = [];

export function uploadFrom(form, path, details, file) {
  const bar = Object.assign($('progress', form), { hidden: false });
  const abort = new AbortController();
  $('dialog').onclose = () => abort.abort();
  return upload(path, details, file, (value) => bar.value = value, abort.signal)
    .finally(() => bar.hidden = true);
}

function preview(file) {
  const item = Object.assign(document.createElement('li'), { textContent: file.name });
  if (!PICTURE.test(file.type)) return item;
  const image = Object.assign(new Image(), { alt: '', src: URL.createObjectURL(file) });
  image.decode().catch(() => image.remove()).then(() => URL.revokeObjectURL(image.src));
  item.prepend(image);
  return item;
}

async function choose(files) {
  if (!files.length || !timeline.open.canWrite || $('dialog').open) return;
  const [picked, { whom }] = [[...files], timeline.open];
  // A phone's picker or camera has just hidden the page, which may be reconnecting.
  openDialog('attach', await insist(() => fetchPart('dialog/attach', { whom })));
  chosen = picked.map((file) => ({ id: newId(), file, item: preview(file) }));
  $('#chosen').append(...chosen.map((it) => it.item));
  const isVideo = ({ file }) => file.type.startsWith('video/') || VIDEO.test(file.name);
  $('#video-warning').hidden = !chosen.some(isVideo);
}

/**
 * Sends the files, the first with the caption. Returns whether the dialog is still open. Only the
 * files that are refused stay in it, so that a decision about them exposes no others.
 */
export async function send(form) {
  let refusal;
  for (const { id, file, item } of chosen) {
    if (!item.checkVisibility()) continue;
    if (isRemote && file.size > $('#chosen').dataset.remoteLimit) {
      refusal ??= new Error(`${file.name}: ${$('#remote-limit').textContent}`);
      continue;
    }
    const caption = item.previousSibling ? '' : form.caption.value;
    const details = { ...bodyOf(form), caption, id, name: file.name, size_bytes: file.size };
    try {
      await uploadFrom(form, 'file', details, file);
      if (caption) form.caption.value = '';
      item.remove();
    } catch (error) {
      if (error.code !== 'error-location') throw error;
      refusal ??= error;
    }
  }
  if (refusal) throw refusal;
  return form.checkVisibility();
}

function onDrag(event) {
  if (!event.dataTransfer.types.includes('Files') || event.target.type === 'file') return;
  // The browser would open the file.
  event.preventDefault();
  $('#conversation')?.classList.toggle('dragging', event.type === 'dragover');
  if (event.type === 'drop') choose(event.dataTransfer.files).catch(report);
}

export function install() {
  addEventListener('input', ({ target }) => {
    if (target.id === 'files') choose(target.files).catch(report);
  });
  addEventListener('paste', ({ clipboardData: pasted }) => {
    if (!pasted.getData('text')) choose(pasted.files).catch(report);
  });
  for (const type of ['dragover', 'dragleave', 'drop']) addEventListener(type, onDrag);
}
