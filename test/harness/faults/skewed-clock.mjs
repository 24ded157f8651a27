// Preloaded with NODE_OPTIONS=--import: offsets the wall clock by the milliseconds in the file
// CLOCK_SKEW_FILE, which may be rewritten at run time.
import { readFileSync } from "node:fs";

const POLL_MS = 50;
const file = process.env.CLOCK_SKEW_FILE;
const now = Date.now;
let skewMs = 0;

function readSkew() {
  skewMs = Number(readFileSync(file, "utf8"));
}

readSkew();
setInterval(readSkew, POLL_MS).unref();
Date.now = () => now() + skewMs;
