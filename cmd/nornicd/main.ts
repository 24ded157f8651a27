#!/usr/bin/env node
import { requireSupportedNode } from "../require-node.js";

requireSupportedNode("nornicd");
const { runProgram } = await import("./program.js");
await runProgram();
