// Preload: kills the process before its KILL_AT_STEP-th rename or removal of a data file.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

let stepsLeft = Number(process.env.KILL_AT_STEP);
for (const name of ["renameSync", "rmSync"]) {
  const original = fs[name];
  fs[name] = (file, ...rest) => {
    if (fs.existsSync(file) && !/lock/i.test(file)) stepsLeft -= 1;
    if (stepsLeft === 0) process.kill(process.pid, "SIGKILL");
    return original(file, ...rest);
  };
}
syncBuiltinESMExports();
