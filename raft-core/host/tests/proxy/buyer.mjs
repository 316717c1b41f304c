// Buys seats with `fetch` until the file `closed` exists, and prints each name with its reply.
// The arguments are the URL and a prefix for the names.
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const [url, prefix] = process.argv.slice(2);

async function buy(name) {
  const headers = {
    Authorization: `Bearer ${process.env.TOKEN}`,
    "Content-Type": "application/json",
    "Idempotency-Key": name,
  };
  for (;;) {
    const response = await fetch(`${url}/v1/commands`, { method: "POST", headers, body: JSON.stringify({ Buy: { name } }) });
    const text = await response.text();
    if (response.ok) return text.trim();
    if (![429, 502, 503, 504].includes(response.status)) throw new Error(text);
    await sleep(1000 * (response.headers.get("Retry-After") ?? 1));
  }
}

for (let order = 0; !existsSync("closed"); order++) {
  const name = `${prefix}-${order}`;
  console.log(name, await buy(name));
}
