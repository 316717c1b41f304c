// Preferences that belong to this browser: appearance, sound and notifications.

import { signal } from './display.js';
import { $, $$ } from './session.js';

const SOUND_INTERVAL_MS = 2000;

const preferences = {
  theme: 'system', contrast: 'system', size: 'normal', sound: 'off', notify: 'off',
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

export function showPreferences() {
  for (const list of $$('[data-preference]')) list.value = preferences[list.dataset.preference];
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
  if (isInSight || content === 'off' || window.Notification?.permission !== 'granted') return;
  const options = { body: arrival[content] ?? arrival.nothing, tag: 'message', renotify: true };
  new Notification('Telegraph', options).onclick = () => {
    focus();
    if (arrival.whom) signal('notified', arrival.whom);
  };
}

addEventListener('change', async ({ target: { value, dataset: { preference } } }) => {
  if (!preference) return;
  preferences[preference] = value;
  localStorage.preferences = JSON.stringify(preferences);
  apply();
  if (preference === 'sound' && value !== 'off') ring();
  if (preference !== 'notify') return;
  $('#denied').hidden = value === 'off' || await Notification.requestPermission() === 'granted';
});
moreContrast.onchange = apply;
apply();
