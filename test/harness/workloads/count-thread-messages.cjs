// Preloaded into every thread with --require. Counts the messages of all of them in one counter.
const threads = require("node:worker_threads");

if (threads.isMainThread)
  threads.setEnvironmentData("messages", new Int32Array(new SharedArrayBuffer(4)));
const counter = threads.getEnvironmentData("messages");
const { postMessage } = threads.MessagePort.prototype;
threads.MessagePort.prototype.postMessage = function (...args) {
  Atomics.add(counter, 0, 1);
  return postMessage.apply(this, args);
};
