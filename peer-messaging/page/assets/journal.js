// Records in the browser's storage, for text that the program has not stored yet. They are sealed
// with AES-GCM under a key of the profile, which the page has only while it is unlocked.

import { report } from './display.js';

const PREFIX = 'journal-';
const NONCE_BYTES = 12;

const toHex = (bytes) => Array.from(bytes, (it) => it.toString(16).padStart(2, '0')).join('');
const fromHex = (text) => Uint8Array.from(text.match(/../g), (it) => parseInt(it, 16));
const random = (length) => crypto.getRandomValues(new Uint8Array(length));

/** Keys in the storage by the names of records. They are random, as a name may be a user's. */
const slots = new Map();
let key;
let writing = Promise.resolve();

/** Returns the records of this profile by their names. */
export async function open(secret) {
  const uses = ['encrypt', 'decrypt'];
  key = await crypto.subtle.importKey('raw', fromHex(secret), 'AES-GCM', false, uses);
  const records = new Map();
  for (const slot of Object.keys(localStorage).filter((it) => it.startsWith(PREFIX))) {
    try {
      const [iv, sealed] = localStorage[slot].split(' ').map(fromHex);
      const plain = await crypto.subtle.decrypt({ name: 'AES-GCM', iv }, key, sealed);
      const [name, value] = JSON.parse(new TextDecoder().decode(plain));
      if (slots.has(name)) localStorage.removeItem(slots.get(name));
      slots.set(name, slot);
      records.set(name, value);
    } catch {
      // The record belongs to another profile that has used this port.
    }
  }
  return records;
}

/** Writes a record, or removes it if there is no value. Writes keep their order. */
export function put(name, value) {
  const slot = slots.get(name) ?? PREFIX + toHex(random(8));
  const plain = new TextEncoder().encode(JSON.stringify([name, value]));
  if (value) slots.set(name, slot);
  else slots.delete(name);
  writing = writing.then(async () => {
    if (!value) return localStorage.removeItem(slot);
    const iv = random(NONCE_BYTES);
    const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, key, plain);
    localStorage[slot] = `${toHex(iv)} ${toHex(new Uint8Array(sealed))}`;
  }).catch(report);
}

export const settled = () => writing;

export function close() {
  key = undefined;
  slots.clear();
}

/** Returns a UUID of version 7 (RFC 9562, section 5.7). */
export function newId() {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`;
}
