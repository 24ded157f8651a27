// A web application that keeps records in several stores below `data`, with the real driver.
//   PUT /STORE/ID stores the body      GET /STORE/ID returns it
//   GET /STORE returns the ids of the latest writes, even while their requests are under way
//   DELETE /STORE/ID removes the records with smaller ids
const fs = require("node:fs");
const { text } = require("node:stream/consumers");
const { pipeline } = require("node:stream/promises");
const Database = require("better-sqlite3");

const LATEST_MAX = 8;

function database(name, mode) {
  const db = new Database(`data/${name}`);
  db.pragma(`journal_mode = ${mode}`);
  db.exec("CREATE TABLE IF NOT EXISTS records (id TEXT PRIMARY KEY, body TEXT)");
  const insert = db.prepare("INSERT INTO records VALUES (?, ?)");
  const select = db.prepare("SELECT body FROM records WHERE id = ?").pluck();
  return {
    put: async (id, request) => insert.run(id, await text(request)),
    get: (id) => select.get(id),
    expire: (id) => db.prepare("DELETE FROM records WHERE CAST(id AS INTEGER) < ?").run(id),
  };
}

function directory(name, write) {
  fs.mkdirSync(`data/${name}`, { recursive: true });
  const fileOf = (id) => `data/${name}/${id}`;
  return {
    put: (id, request) => write(fileOf(id), request),
    get: (id) => (fs.existsSync(fileOf(id)) ? fs.readFileSync(fileOf(id), "utf8") : undefined),
    expire(id) {
      for (const one of fs.readdirSync(`data/${name}`))
        if (Number.parseInt(one, 10) < id) fs.rmSync(fileOf(one));
    },
  };
}

/** It stays open. A rotated one has the name of its greatest id. */
function log(name) {
  const file = `data/${name}`;
  let fd = fs.openSync(file, "a");
  const files = () =>
    fs.readdirSync("data").flatMap((one) => (one.startsWith(name) ? `data/${one}` : []));
  // A line that a full disk has cut lacks its final dot.
  const recordsOf = (one) =>
    [...fs.readFileSync(one, "utf8").matchAll(/^(\S+) (\S+)\.$/gm)].map((line) => line.slice(1));
  let bodies = new Map(files().flatMap(recordsOf));
  return {
    async put(id, request) {
      const body = await text(request);
      fs.appendFileSync(fd, `\n${id} ${body}.`);
      bodies.set(id, body);
    },
    get: (id) => bodies.get(id),
    expire(id) {
      const ids = recordsOf(file).map(([one]) => Number(one));
      if (ids.length > 0) fs.renameSync(file, `${file}.${Math.max(...ids)}`);
      fs.closeSync(fd);
      fd = fs.openSync(file, "a");
      for (const one of files()) if (Number(one.slice(file.length + 1) || id) < id) fs.rmSync(one);
      bodies = new Map(files().flatMap(recordsOf));
    },
  };
}

fs.mkdirSync("data", { recursive: true });
const STORES = {
  wal: database("wal.db", "WAL"),
  rollback: database("rollback.db", "DELETE"),
  log: log("log"),
  streamed: directory("streamed", (file, request) => pipeline(request, fs.createWriteStream(file))),
  renamed: directory("renamed", async (file, request) => {
    await fs.promises.writeFile(`${file}.tmp`, await text(request));
    await fs.promises.rename(`${file}.tmp`, file);
  }),
};
const latest = Object.fromEntries(Object.keys(STORES).map((name) => [name, []]));

async function respond(request, response) {
  const [, name, id] = request.url.split("/");
  if (id === undefined) return response.end(JSON.stringify(latest[name]));
  if (request.method === "GET") {
    const body = STORES[name].get(id);
    return response.writeHead(body === undefined ? 404 : 200).end(body);
  }
  if (request.method === "DELETE") {
    STORES[name].expire(Number(id));
    return response.end();
  }
  await STORES[name].put(id, request);
  latest[name] = [...latest[name], id].slice(-LATEST_MAX);
  response.end();
}

require("node:http")
  .createServer((request, response) =>
    respond(request, response).catch((error) => response.writeHead(500).end(`${error.code}`)),
  )
  .listen(process.env.PORT, "127.0.0.1", () => fs.writeSync(1, `started ${process.pid}\n`));
