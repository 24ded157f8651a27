const fs = require("node:fs");

/** The pipes that this process has to its node: one to the writer, and one to the sessions. Needs Linux. */
exports.countPipes = () =>
  fs.readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return fs.readlinkSync(`/proc/self/fd/${fd}`).includes(".requests");
    } catch {
      // The descriptor of the listing itself.
      return false;
    }
  }).length;
