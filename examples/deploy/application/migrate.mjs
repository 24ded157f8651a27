// Adds a column that the running release does not need to know.
import Database from "better-sqlite3";

const db = new Database(process.env.DATABASE_FILE ?? "storage/app.db");
const migrate = db.transaction(() => {
  if (db.pragma("user_version", { simple: true }) >= 1) return;
  db.exec("ALTER TABLE seats ADD COLUMN price INTEGER NOT NULL DEFAULT 20");
  db.pragma("user_version = 1");
});
migrate.immediate();
console.log("the schema is at version 1");
