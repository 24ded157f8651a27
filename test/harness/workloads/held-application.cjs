// Stores `data/NAME`, and acknowledges it at once, by the protocol that each request's port stands for.
const fs = require("node:fs");
const net = require("node:net");
const { fork, spawn } = require("node:child_process");
const { isMainThread, Worker } = require("node:worker_threads");

const secure = { key: process.env.KEY, cert: process.env.CERTIFICATE };

function store(name) {
  fs.writeFileSync(`data/${name}`, name);
  return name;
}

function listen(name, server, address = { host: "127.0.0.1", port: 0 }) {
  server.listen(address, () => {
    const bound = server.address();
    // The standard streams of a worker pass through its parent.
    fs.writeSync(1, `listens ${name} ${bound.port ?? bound}\n`);
  });
}

const onRequest = (request, response) => response.end(store(request.url.slice(1)));
const onConnection = (socket) =>
  socket.on("error", () => {}).once("data", (name) => socket.write(store(`${name}`)));
const http = (handler = onRequest) => require("node:http").createServer(handler);

if (!isMainThread) listen("worker", http());
else if (process.argv[2] === "descriptor") onConnection(new net.Socket({ fd: 3 }));
else if (process.send) {
  listen("child", http());
  process.on("message", (_, socket) => onConnection(socket));
} else {
  fs.mkdirSync("data", { recursive: true });
  console.log(`stored ${fs.readdirSync("data").join()}`);
  listen("http", http());
  listen("h2c", require("node:http2").createServer(onRequest));
  listen("h2", require("node:http2").createSecureServer(secure, onRequest));
  listen("tls", require("node:tls").createServer(secure, onConnection));
  listen("unix", net.createServer(onConnection), `${process.env.SOCKETS}/${process.pid}`);
  const upgraded = http();
  new (require(process.env.WS).WebSocketServer)({ server: upgraded }).on("connection", (socket) =>
    socket.on("message", (name) => socket.send(store(`${name}`))),
  );
  listen("websocket", upgraded);
  const callBack = (socket) =>
    socket
      .on("error", () => {})
      .once("data", (text) => {
        const [name, port] = `${text}`.split(" ");
        fetch(`http://127.0.0.1:${port}/${store(name)}`).catch(() => {});
      });
  listen("fetch", net.createServer(callBack));
  new Worker(__filename);
  const child = fork(__filename);
  const passing = net.createServer({ pauseOnConnect: true }, (socket) => child.send("", socket));
  listen("passed", passing, `${process.env.SOCKETS}/${process.pid}-passed`);
  const spawning = net.createServer({ pauseOnConnect: true }, (socket) =>
    spawn(process.execPath, [__filename, "descriptor"], { stdio: ["ignore", 1, 2, socket] }),
  );
  listen("descriptor", spawning, `${process.env.SOCKETS}/${process.pid}-descriptor`);
  const { stdin } = spawn("sh", ["-c", 'while read name; do : > "data/$name"; done']);
  const piping = net.createServer((socket) => socket.on("error", () => {}).pipe(stdin));
  listen("pipe", piping);
}
