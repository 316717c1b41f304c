// Picker of emoji. The program searches and renders them (`src/view/emoji.rs`).

import { showDialog } from './dialog.js';
import { closeDialog, coalesce, fetchPart, report } from './display.js';
import { patchById } from './patch.js';
import { preferences } from './preferences.js';
import { $, $$, call } from './session.js';

const refresh = coalesce(async () => {
  if (!$('#picker')) return;
  const { group } = $('#groups [aria-pressed=true]').dataset;
  const wanted = { query: $('#emoji-query').value, group, tone: $('#tone').value };
  const grid = await fetchPart('dialog/emoji-grid', wanted);
  if (!$('#picker')) return;
  patchById(grid);
  $('#emoji-grid').scrollTop = 0;
});

/** Opens the picker for a reaction to the message of `control`, or else for the composer. */
export function open(control) {
  const at = control.closest('[data-at]')?.dataset.at;
  const anchor = $(at ? `#m${at} [data-do=message]` : '#composer [data-do=emoji]');
  if (!anchor?.checkVisibility()) return;
  return showDialog('emoji', { at, tone: preferences.tone }, anchor.getBoundingClientRect());
}

export function showGroup(chosen) {
  for (const button of $$('#groups button')) button.ariaPressed = button === chosen;
  $('#emoji-query').value = '';
  return refresh();
}

export async function pick({ textContent: emoji }) {
  const [{ at }, field] = [$('#picker').dataset, $('#text')];
  closeDialog();
  if (at) return call('request', { command: 'react', message: Number(at), emoji });
  field.focus();
  field.setRangeText(emoji, field.selectionStart, field.selectionEnd, 'end');
  field.dispatchEvent(new Event('input'));
}

export const pickFirst = () => refresh().then(() => $('#emoji-grid button')?.click());

addEventListener('input', (event) => event.target.id === 'emoji-query' && refresh().catch(report));
addEventListener('change', (event) => event.target.id === 'tone' && refresh().catch(report));
