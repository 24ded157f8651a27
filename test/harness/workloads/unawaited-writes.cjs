// Responds without waiting for its write, which a busy thread pool of one thread delays.
const { execFileSync } = require("node:child_process");
const fs = require("node:fs");
const { createServer } = require("node:http");

const fifo = `${process.env.SOCKETS}/fifo-${process.pid}`;
execFileSync("mkfifo", [fifo]);
fs.mkdirSync("data", { recursive: true });

const WRITES = {
  stream(file) {
    const stream = fs.createWriteStream(file);
    stream.write("a");
    stream.write("b");
    stream.end("c");
  },
  descriptor: (file) => fs.createWriteStream(null, { fd: fs.openSync(file, "w") }).end("abc"),
  callback: (file) => fs.writeFile(file, "abc", () => {}),
  promise: (file) => fs.promises.appendFile(file, "abc"),
  blocked: (file) => fs.promises.writeFile(file, "abc"),
};

const server = createServer((request, response) => {
  const name = request.url.slice(1);
  fs.open(fifo, "r", () => {});
  if (name !== "blocked") setTimeout(() => fs.openSync(fifo, "w"), 100);
  WRITES[name](`data/${name}`);
  response.end();
}).listen(0, "127.0.0.1", () => console.log(`listens http ${server.address().port}`));
