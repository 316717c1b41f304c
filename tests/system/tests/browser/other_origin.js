// Uses the ordinary ways from one site to another. Returns the names of those that could read.
async (target) => {
  const add = (tag, fields) => document.body.appendChild(
    Object.assign(document.createElement(tag), fields));
  const succeeds = (source) => new Promise((resolve) => {
    source.onopen = source.onload = () => resolve(true);
    source.onerror = () => resolve(false);
  });
  const fetches = (path, options) => fetch(target + path, options).then((it) => it.ok, () => false);
  const reads = { storage: 'secrets' in localStorage, cookie: document.cookie };
  document.cookie = 'secrets=other';
  localStorage.secrets = '{}';
  reads.fetch = await fetches('/api/conversation?whom=bob', { credentials: 'include' });
  reads.events = await succeeds(new EventSource(`${target}/api/events`));
  reads.socket = await succeeds(new WebSocket(`ws${target.slice(4)}/api/events`));
  reads.script = await succeeds(add('script', { src: `${target}/api/list` }));
  const framed = add('iframe', { src: `${target}/#m1` });
  reads.frame = await succeeds(framed) && framed.contentDocument;
  for (const it of [{ command: 'shown', numbers: [1] }, { command: 'send', to: 'bob', text: 'x' }]) {
    const [body, headers] = [JSON.stringify(it), { 'content-type': 'application/json' }];
    for (const mode of ['cors', 'no-cors']) {
      reads.post ||= await fetches('/api/request', { method: 'POST', mode, headers, body });
    }
  }
  // This route takes no body, so nothing but the guard keeps a form from locking the page.
  const answered = succeeds(add('iframe', { name: 'answer' }));
  add('form', { method: 'post', action: `${target}/api/lock`, target: 'answer' }).submit();
  await answered;
  return Object.keys(reads).filter((it) => reads[it]);
}
