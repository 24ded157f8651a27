// Preloaded into a node, it makes pi() block while a file named DATABASE.blocked exists.
const { existsSync } = require("node:fs");
const Database = require("better-sqlite3");

const { prepare } = Database.prototype;
const changed = new WeakSet();
const cell = new Int32Array(new SharedArrayBuffer(4));

Database.prototype.prepare = function (sql) {
  if (!changed.has(this)) {
    changed.add(this);
    this.function("pi", () => {
      while (existsSync(`${this.name}.blocked`)) Atomics.wait(cell, 0, 0, 20);
      return Math.PI;
    });
  }
  return prepare.call(this, sql);
};
