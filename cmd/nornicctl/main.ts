#!/usr/bin/env node
import { requireSupportedNode } from "../require-node.js";

requireSupportedNode("nornicctl");
const { processIo } = await import("./io.js");
const { runProgram } = await import("./program.js");
process.exitCode = await runProgram(process.argv.slice(2), processIo());
