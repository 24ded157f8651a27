// A preload. In the worker thread that listens for peers, it reports the CPU time and the elapsed
// time of each period in which no timer could run.

const { readFileSync } = require("node:fs");
const { Server } = require("node:net");
const { isMainThread } = require("node:worker_threads");

const cpuMs = () => Number(readFileSync("/proc/thread-self/schedstat", "utf8").split(" ")[0]) / 1e6;

function probe() {
  const channel = new BroadcastChannel("blocking");
  channel.unref();
  let before = [cpuMs(), performance.now()];
  setInterval(() => {
    const now = [cpuMs(), performance.now()];
    channel.postMessage({ cpuMs: now[0] - before[0], elapsedMs: now[1] - before[1] });
    before = now;
  }, 10).unref();
}

if (!isMainThread) {
  const { listen } = Server.prototype;
  Server.prototype.listen = function (...args) {
    probe();
    return listen.apply(this, args);
  };
}
