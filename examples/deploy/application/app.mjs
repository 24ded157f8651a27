// An ordinary SQLite service, which sells each seat once. It knows nothing of replication.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import Database from "better-sqlite3";

const db = new Database(process.env.DATABASE_FILE ?? "app.db");
db.exec("CREATE TABLE IF NOT EXISTS seats (seat TEXT PRIMARY KEY, buyer TEXT NOT NULL)");

const sell = db.transaction((seat, buyer) => {
  const insert = db.prepare("INSERT OR IGNORE INTO seats (seat, buyer) VALUES (?, ?)");
  if (insert.run(seat, buyer).changes === 0) return [409, { error: "already sold" }];
  return [200, db.prepare("SELECT count(*) AS sold FROM seats").get()];
});

async function handle(request) {
  if (request.method === "POST") return sell(request.url.slice(1), await text(request));
  return [200, db.prepare("SELECT * FROM seats ORDER BY seat").all()];
}

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch(({ message }) => [503, { error: message }]);
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
});
server.listen(process.env.PORT ?? 8080, process.env.HOST ?? "127.0.0.1");
process.once("SIGTERM", () => server.close(() => db.close()));
