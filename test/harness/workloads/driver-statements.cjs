// Runs groups of statements through one of the four drivers, each group on a new handle, and prints
// the rows or the error of each statement as JSON. A leading `!` passes it to `exec()`.
// Usage: node driver-statements.cjs DRIVER DATABASE GROUPS_AS_JSON

const { promisify } = require("node:util");

const [driver, file, groups] = process.argv.slice(2);

function open() {
  const module = require(driver);
  const db = new (module.DatabaseSync ?? module.Database ?? module)(file);
  if (db.all) return { all: promisify(db.all.bind(db)), exec: promisify(db.exec.bind(db)) };
  const all = (sql) => {
    const statement = db.prepare(sql);
    return statement.reader === false ? statement.run() && [] : statement.all();
  };
  return { all, exec: (sql) => db.exec(sql) };
}

async function main() {
  const outcomes = [];
  for (const statements of JSON.parse(groups)) {
    const db = open();
    outcomes.push([]);
    for (const sql of statements) {
      try {
        if (sql.startsWith("!")) await db.exec(sql.slice(1));
        outcomes.at(-1).push([sql, sql.startsWith("!") ? [] : await db.all(sql)]);
      } catch (error) {
        outcomes.at(-1).push([sql, error.message]);
      }
    }
  }
  console.log(JSON.stringify(outcomes));
}

void main();
