// An ordinary SQLite service, which sells seats and stores uploads. It knows nothing of replication.
import { createHmac, randomBytes, randomUUID, timingSafeEqual } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname } from "node:path";
import { buffer, text } from "node:stream/consumers";
import Database from "better-sqlite3";

const file = process.env.DATABASE_FILE ?? "storage/app.db";
mkdirSync(dirname(file), { recursive: true });
const db = new Database(file);
db.pragma("journal_mode = WAL");
db.exec("CREATE TABLE IF NOT EXISTS seats (seat TEXT PRIMARY KEY, buyer TEXT NOT NULL)");
db.exec("CREATE TABLE IF NOT EXISTS uploads (id TEXT PRIMARY KEY)");

const sell = db.transaction((seat, buyer) => {
  const insert = db.prepare("INSERT OR IGNORE INTO seats (seat, buyer) VALUES (?, ?)");
  if (insert.run(seat, buyer).changes === 0) return [409, { error: "already sold" }];
  return [200, db.prepare("SELECT count(*) AS sold FROM seats").get()];
});

const uploads = `${dirname(file)}/uploads`;
const key = `${uploads}/key`;
const sign = (id) => createHmac("sha256", readFileSync(key)).update(id).digest("hex");

function upload(content) {
  const id = randomUUID();
  mkdirSync(uploads, { recursive: true });
  if (!existsSync(key)) writeFileSync(key, randomBytes(32), { mode: 0o600 });
  writeFileSync(`${uploads}/${id}`, content);
  db.prepare("INSERT INTO uploads (id) VALUES (?)").run(id);
  return [200, Buffer.from(`/uploads/${id}/${sign(id)}\n`)];
}

function download(id, signature) {
  const isSigned = timingSafeEqual(Buffer.from(signature), Buffer.from(sign(id)));
  return isSigned ? [200, readFileSync(`${uploads}/${id}`)] : [403, { error: "wrong signature" }];
}

async function handle(request) {
  if (request.method === "POST") return sell(request.url.slice(1), await text(request));
  if (request.method === "PUT") return upload(await buffer(request));
  const link = /^\/uploads\/([\w-]+)\/(\w{64})$/.exec(request.url);
  if (link) return download(link[1], link[2]);
  return [200, db.prepare("SELECT * FROM seats ORDER BY seat").all()];
}

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch(({ message }) => [503, { error: message }]);
  const isJson = !Buffer.isBuffer(body);
  response.writeHead(status, { "content-type": `application/${isJson ? "json" : "octet-stream"}` });
  response.end(isJson ? `${JSON.stringify(body)}\n` : body);
});
server.listen(process.env.PORT ?? 8080, process.env.HOST ?? "127.0.0.1");
process.once("SIGTERM", () => server.close(() => db.close()));
