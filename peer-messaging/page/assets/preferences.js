// Preferences that belong to this browser: appearance, sound and notifications.

import { say, signal } from './display.js';
import * as push from './push.js';
import { $, $$, isRemote, isTouched } from './session.js';

const SOUND_INTERVAL_MS = 2000;

export const preferences = {
  theme: 'system', contrast: 'system', size: 'normal', sound: 'off', notify: 'off', tone: '0',
  ...JSON.parse(localStorage.preferences ?? '{}'),
};
const moreContrast = matchMedia('(prefers-contrast: more)');
let lastSound = 0;
let audio;

function apply() {
  const { theme, size, contrast: chosen } = preferences;
  const contrast = chosen === 'system' && moreContrast.matches ? 'high' : chosen;
  Object.assign(document.documentElement.dataset, { theme, size, contrast });
}

function save(changes) {
  localStorage.preferences = JSON.stringify(Object.assign(preferences, changes));
  apply();
  showOffer();
}

/** Phones show only push notifications. A browser that gets those would show each message twice. */
const canNotify = () => 'Notification' in window && !(isRemote && isTouched()) && !push.isOn();

/** Offers notifications until the user has decided, here or in the settings. */
export function showOffer() {
  $('#offer').hidden = !canNotify() || preferences.hasDecided || preferences.notify !== 'off';
}

const isPermitted = async () => await window.Notification?.requestPermission() === 'granted';

export async function answerOffer(isWanted) {
  const sound = preferences.sound === 'off' ? 'others' : preferences.sound;
  save({ hasDecided: true, ...isWanted && { notify: 'name', sound } });
  $($('#text').checkVisibility() ? '#text' : 'nav button').focus();
  if (isWanted && !await isPermitted()) say($('#offer').dataset.denied, { isError: true });
}

export function showPreferences() {
  for (const list of $$('[data-preference]')) list.value = preferences[list.dataset.preference];
  if (!canNotify()) $('label:has([data-preference=notify])')?.remove();
  push.showSupport();
}

function ring() {
  if (Date.now() - lastSound < SOUND_INTERVAL_MS) return;
  lastSound = Date.now();
  audio ??= new AudioContext();
  const tone = new OscillatorNode(audio, { frequency: 740 });
  const volume = new GainNode(audio, { gain: 0.15 });
  tone.connect(volume).connect(audio.destination);
  volume.gain.setTargetAtTime(0, audio.currentTime, 0.07);
  tone.start();
  tone.stop(audio.currentTime + 0.4);
}

/** Draws attention to a message, of which a locked page knows nothing. */
export function notify(arrival, isInSight) {
  const { sound, notify: content } = preferences;
  if (sound === 'all' || (sound === 'others' && !isInSight)) ring();
  if (isInSight || content === 'off' || !canNotify() || Notification.permission !== 'granted') return;
  const options = { body: arrival[content] ?? arrival.nothing, tag: 'message', renotify: true };
  try {
    new Notification('Telegraph', options).onclick = () => {
      focus();
      if (arrival.whom) signal('notified', arrival.whom);
    };
  } catch {
    // A tablet with a mouse has the class, but refuses to construct it.
  }
}

addEventListener('change', async ({ target: { value, dataset: { preference } } }) => {
  if (!preference) return;
  save({ [preference]: value, ...preference === 'notify' && { hasDecided: true } });
  if (preference === 'sound' && value !== 'off') ring();
  if (preference !== 'notify') return;
  $('#denied').hidden = value === 'off' || await isPermitted();
});
moreContrast.onchange = apply;
apply();
