import type { Plugin } from "vitest/config";

export function nativeSources(root: string): Promise<Plugin>;
