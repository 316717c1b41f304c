// Service worker of the remote page. It only shows push notifications, and sees no request.

addEventListener('install', () => skipWaiting());

addEventListener('push', (event) => {
  const options = { body: event.data?.text(), icon: '/icon-192.png', tag: 'push', renotify: true };
  event.waitUntil(registration.showNotification('Telegraph', options));
});

addEventListener('notificationclick', (event) => {
  event.notification.close();
  const pages = clients.matchAll({ type: 'window', includeUncontrolled: true });
  event.waitUntil(pages.then(([page]) => (page ? page.focus() : clients.openWindow('/'))));
});
