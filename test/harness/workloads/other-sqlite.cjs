// Preloaded into a node, it stands for another version of SQLite, in which pi() rounds differently.
const Database = require("better-sqlite3");

const { prepare } = Database.prototype;
const changed = new WeakSet();

Database.prototype.prepare = function (sql) {
  if (!changed.has(this)) {
    changed.add(this);
    this.function("sqlite_version", () => "3.99.0").function("pi", () => 3.14);
  }
  return prepare.call(this, sql);
};
