// Prints the data of each event of a URL. The standard EventSource has to reconnect by itself.
const feed = new EventSource(process.argv[2]);
feed.onmessage = (event) => console.log(event.data);
setInterval(() => {
  if (feed.readyState === EventSource.CLOSED) throw new Error("the EventSource has given up");
}, 100);
