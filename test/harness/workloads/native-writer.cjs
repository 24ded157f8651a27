// Writes where the wrappers of `fs` cannot see it: `/copy/PATH` through cp, `/attach/PATH` through ATTACH.
const fs = require("node:fs");
const { execFileSync } = require("node:child_process");
const { DatabaseSync } = require("node:sqlite");

const db = new DatabaseSync(process.env.DATABASE);
db.exec("CREATE TABLE IF NOT EXISTS t AS SELECT 'row' AS v");

const ACTIONS = {
  copy: (file) => execFileSync("cp", [__filename, file], { stdio: "pipe" }),
  attach: (file) =>
    db.exec(`ATTACH '${file}' AS a; CREATE TABLE a.t AS SELECT * FROM t; DELETE FROM main.t`),
  remove: (file) => fs.rmSync(file, { recursive: true }),
  unpack: (file) => fs.cpSync(file, ".", { recursive: true }),
  read: () => {},
};

require("node:http")
  .createServer((request, response) => {
    const [, action, file] = /^\/(\w+)\/?(.*)/.exec(request.url);
    try {
      ACTIONS[action](file);
      const rows = db.prepare("SELECT v FROM main.t").all().length;
      // The response begins in a later turn than the write.
      setTimeout(() => response.end(`ok, ${rows} row`), action === "copy" ? 300 : 0);
    } catch (error) {
      response.end(`${error.stderr ?? error.message}`);
    }
  })
  .listen(process.env.PORT, "127.0.0.1", () => console.log(`started ${process.pid}`));
