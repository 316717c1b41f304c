// Subscription of a remote browser to push notifications (`src/remote/notifier.rs`). Nothing is
// registered before the user asks. `localStorage.push` has their decision: 'on' or 'off'.

import { closeDialog, say } from './display.js';
import { $, call, isRemote, isTouched } from './session.js';

const isSupported = isRemote && 'PushManager' in window && 'serviceWorker' in navigator;

export const isOn = () => localStorage.push === 'on' && Boolean($('#push-offer'));

function decide(decision) {
  localStorage.push = decision;
  $('#push-offer').hidden = true;
}

/** Makes sure that this browser and the program have the same subscription. */
async function subscribe() {
  const { key, endpoint } = await (await call('push', {})).json();
  await navigator.serviceWorker.register('/worker.js');
  const { pushManager } = await navigator.serviceWorker.ready;
  const old = await pushManager.getSubscription();
  const oldKey = new Uint8Array(old?.options.applicationServerKey);
  if (old?.endpoint === endpoint && oldKey.join() === key.join()) return;
  await old?.unsubscribe();
  const options = { userVisibleOnly: true, applicationServerKey: Uint8Array.from(key) };
  const subscription = await pushManager.subscribe(options).catch((error) => {
    throw new Error(`${$('#push-offer').dataset.failed} (${error.message})`);
  });
  await call('subscribe', subscription).catch(async (error) => {
    if (error.code) await forget();
    throw error;
  });
}

/** Ends this browser's side of a subscription. */
export async function forget() {
  delete localStorage.push;
  const worker = isSupported && await navigator.serviceWorker.getRegistration();
  if (!worker) return;
  await (await worker.pushManager.getSubscription())?.unsubscribe();
  await worker.unregister();
}

export async function start() {
  const { denied, done } = $('#push-offer').dataset;
  // Safari asks the user only straight after a tap.
  if (await Notification.requestPermission() !== 'granted') throw new Error(denied);
  await subscribe();
  decide('on');
  closeDialog();
  say(done);
}

export async function stop() {
  await call('unsubscribe', {});
  await forget().finally(() => decide('off'));
  closeDialog();
}

/** Offers notifications on a phone, or renews a subscription that its service has ended. */
export async function resume() {
  if (!isSupported || !$('#push-offer')) return;
  $('#push-offer').hidden = !isTouched() || 'push' in localStorage;
  if (isOn()) await (Notification.permission === 'granted' ? subscribe() : stop());
}

export function showSupport() {
  if (isSupported || !$('#push')) return;
  $('#no-push').hidden = false;
  $('#push[data-do=startPush] button')?.remove();
}
