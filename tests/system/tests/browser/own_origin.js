// Returns the size of the page, and the outcomes of what even its own origin may not do.
async (usedToken) => {
  const bytes = performance.getEntries().filter((it) => !/api\/(?!root)/.test(it.name))
    .reduce((sum, it) => sum + (it.decodedBodySize ?? 0), 0);
  const { credential } = JSON.parse(localStorage.secrets);
  const status = async (path, secret, body) => (await fetch(path, {
    method: body ? 'POST' : 'GET',
    headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })).status;
  document.body.append(Object.assign(document.createElement('script'), { text: 'ran = 1' }));
  const outcomes = {
    token: await status('/credential', usedToken, {}),
    bare: await status('/api/events', ''),
    get: await status('/api/lock', credential),
    path: await status('/api/request', credential, { command: 'send', to: 'bob', file: '/bin/sh' }),
    inline: 'ran' in window,
  };
  return { bytes, outcomes };
}
