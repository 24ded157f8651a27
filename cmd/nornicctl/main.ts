#!/usr/bin/env node
import { requireSupportedNode } from "../require-node.ts";

requireSupportedNode("nornicctl");
const { processIo } = await import("./io.ts");
const { runProgram } = await import("./program.ts");
process.exitCode = await runProgram(process.argv.slice(2), processIo());
