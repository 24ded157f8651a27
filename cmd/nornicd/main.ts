#!/usr/bin/env node
import { requireSupportedNode } from "../require-node.ts";

requireSupportedNode("nornicd");
const { runProgram } = await import("./program.ts");
await runProgram();
